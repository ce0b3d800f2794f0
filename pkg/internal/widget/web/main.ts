import { LikeButton } from "./button";
import { Client, LikeError, type Token } from "./client";
import { Page } from "./page";

const script = document.currentScript as HTMLScriptElement | null;
const home = new URL(".", script?.src || location.href).href;

/** Sets the visitor's token, and the API's address if the script was not loaded from there. */
function configure(options: { token?: Token; url?: string }): Client {
  const client = new Client(options.url ?? home, options.token);
  LikeButton.use(new Page(client));
  return client;
}

if (!customElements.get("like-button")) {
  configure({ token: script?.dataset.token, url: script?.dataset.url });
  customElements.define("like-button", LikeButton);
  Object.assign(globalThis, { likectl: { Client, LikeError, configure } });
}
