import { page } from "./current.js";
import { ItemElement, reflect, sheet } from "./element.js";
import { gather, sendGathered, type View } from "./gather.js";
import { leaveListeners } from "./lifecycle.js";
import { keyOf } from "./protocol.js";

const style = sheet("");
/** The views counted since the page was loaded. Frameworks and virtual lists create an element many times. */
const counted = new Set<string>();
const connected = new Set<LikeViews>();

/** `<like-views item-type="post" item-id="42">` shows an item's views, and counts one when it comes on screen. */
export class LikeViews extends ItemElement {
  static readonly observedAttributes = reflect(this, { counter: "views", readonly: false });
  /** Shows the count without adding to it. */
  declare readonly: boolean;

  constructor() {
    super(style());
    this.shadowRoot?.append(this.number, document.createElement("slot"));
  }

  protected override appeared() {
    super.appeared();
    this.#countIfLoaded();
  }

  override connectedCallback() {
    super.connectedCallback();
    connected.add(this);
    leaveListeners.add(LikeViews.#leave);
  }

  override disconnectedCallback() {
    super.disconnectedCallback();
    connected.delete(this);
  }

  protected show() {
    queueMicrotask(() => this.#countIfLoaded()); // after a framework has set all attributes
  }

  /** Sends all views. Those of items that are still loading go separately, since an invalid one fails its request. */
  static #leave(how: "hidden" | "left") {
    sendGathered();
    if (how === "hidden") return;
    for (const element of connected) if (element.entry?.state === "loading") element.#count();
    sendGathered();
  }

  #countIfLoaded() {
    if (this.entry?.state === "ready") this.#count((error) => this.report(error));
  }

  #count(failed?: View["failed"]) {
    if (!page || !this.entry || !this.onScreen || this.readonly || this.mistake) return;
    const [item, counter] = [this.entry.item, this.counterName];
    const key = `${counter} ${keyOf(item)}`;
    if (counted.has(key) || this.entry.weights(counter).length > 0) return;
    counted.add(key);
    gather(page, { item, counter, failed });
  }
}
