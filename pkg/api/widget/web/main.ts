// The entry point of /like-button.js, which pages load as a classic script or as a module.
import { Client, LikeError } from "../../../../sdk/src/index.js";
import { followSwaps } from "./swaps.js";
import { type Settings, Visitor } from "./visitor.js";

// A module has no currentScript, and import.meta is a syntax error in a classic script. A stack trace works in both.
const current = document.currentScript as HTMLScriptElement | null;
const source = current?.src || new Error().stack?.match(/https?:\/\/\S+(?=:\d+:\d+)/)?.[0];
const script = current ?? [...document.scripts].find(({ src }) => src === source);
const home = script?.dataset.url ?? new URL(".", source ?? location.href).href;

// The first run follows all later tags, since they run only after a download, or not at all.
if (!customElements.get("like-button")) {
  const visitor = new Visitor(source ?? location.href, home);
  const configure = (settings: Settings) => visitor.configure({ ...settings, url: settings.url ?? home });
  Object.assign(globalThis, { likectl: { Client, LikeError, configure } });
  visitor.start(script);
  followSwaps(visitor);
  // The visitor may have signed out while an async tag was loading. Scripts that wait for it run before the timer.
  const swapsPages = "Turbo" in globalThis || "htmx" in globalThis;
  if (swapsPages && script?.hasAttribute("async")) setTimeout(() => visitor.recheckToken());
}
