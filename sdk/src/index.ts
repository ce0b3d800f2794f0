// The entry point of the npm package. Importing it has no effect, and needs no DOM.
import { LikeButton } from "./button.js";
import { checkOptions } from "./check.js";
import { Client } from "./client.js";
import { page, replacePage } from "./current.js";
import { followLifecycle, returnListeners } from "./lifecycle.js";
import { Page } from "./page.js";
import { LikeError, type Token } from "./protocol.js";
import { tokenFrom } from "./token.js";
import { LikeViews } from "./views.js";

export type { LikedItem, LikedOptions, Liker, ListOptions, ListPage } from "./lists.js";
export type {
  Change,
  Changes,
  Counts,
  FollowedLikers,
  History,
  HistoryOptions,
  Item,
  Reacted,
  Reactions,
  ReadOptions,
  ShareOptions,
  Token,
  Top,
  TopOptions,
  Update,
  Viewed,
  ViewOptions,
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
 * `tokenUrl` is a route of your backend that returns the token as text, or 401, 403 or a redirect to
 * a login page if nobody is signed in. On a server it only returns the client.
 */
export function configure(options: { url: string; token?: Token; tokenUrl?: string }): Client {
  checkOptions("configure", options, ["url", "token", "tokenUrl"]);
  const client = new Client(options.url, options.tokenUrl ? tokenFrom(options.tokenUrl) : options.token);
  followLifecycle();
  if (!globalThis.customElements) return client;
  returnListeners.add(recheckVisitor);
  replacePage(new Page(client));
  for (const [name, element] of Object.entries({ "like-button": LikeButton, "like-views": LikeViews })) {
    if (!customElements.get(name)) customElements.define(name, element);
  }
  return client;
}

/** A restored page drops the previous visitor's state. A page that is shown again asks who is signed in. */
function recheckVisitor(how: "shown" | "restored") {
  if (!page) return;
  if (how === "restored") replacePage(new Page(page.client));
  else
    page.client
      .token()
      .then(page.noticeUser)
      .catch(() => {}); // the next request reports it
}
