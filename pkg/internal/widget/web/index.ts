// The entry point of the npm package. Importing it has no effect, and needs no DOM.
import { LikeButton } from "./button.js";
import { Client } from "./client.js";
import { ItemElement } from "./element.js";
import { Page } from "./page.js";
import { LikeError, type Token } from "./protocol.js";
import { LikeViews } from "./views.js";

export type {
  Change,
  Changes,
  Counts,
  FollowedLikers,
  Item,
  Reactions,
  Token,
  Top,
  TopOptions,
  Update,
  Written,
} from "./protocol.js";
export { Client, type LikeButton, LikeError, type LikeViews };

declare global {
  interface HTMLElementTagNameMap {
    "like-button": LikeButton;
    "like-views": LikeViews;
  }
  interface GlobalEventHandlersEventMap {
    "like-error": CustomEvent<LikeError>;
  }
}

/**
 * Defines the elements, and sets the API's address and the visitor's token. Call it again after signing in or out.
 * On a server it only returns the client.
 */
export function configure(options: { url: string; token?: Token }): Client {
  const client = new Client(options.url, options.token);
  if (!globalThis.customElements) return client;
  ItemElement.use(new Page(client));
  for (const [name, element] of Object.entries({ "like-button": LikeButton, "like-views": LikeViews })) {
    if (!customElements.get(name)) customElements.define(name, element);
  }
  return client;
}
