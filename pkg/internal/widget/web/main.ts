// The entry point of /like-button.js, which pages load as a classic script or as a module.
import { Client, configure, LikeError, type Token } from "../../../../sdk/src/index.js";

// A module has no currentScript, and import.meta is a syntax error in a classic script. A stack trace works in both.
const current = document.currentScript as HTMLScriptElement | null;
const source = current?.src || new Error().stack?.match(/https?:\/\/\S+(?=:\d+:\d+)/)?.[0];
const script = current ?? [...document.scripts].find(({ src }) => src === source);
const home = script?.dataset.url ?? new URL(".", source ?? location.href).href;

if (!customElements.get("like-button")) {
  const likectl = {
    Client,
    LikeError,
    configure: ({ url = home, ...rest }: { token?: Token; tokenUrl?: string; url?: string }) =>
      configure({ url, ...rest }),
  };
  Object.assign(globalThis, { likectl });
  likectl.configure({ token: script?.dataset.token, tokenUrl: script?.dataset.tokenUrl });
}
