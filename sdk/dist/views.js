import { page } from "./current.js";
import { ItemElement, reflect, sheet } from "./element.js";
import { gather, sendGathered } from "./gather.js";
import { leaveListeners } from "./lifecycle.js";
import { keyOf } from "./protocol.js";
const style = sheet("");
/** The views counted since the page was loaded. Frameworks and virtual lists create an element many times. */
const counted = new Set();
const connected = new Set();
/** `<like-views item-type="post" item-id="42">` shows an item's views, and counts one when it comes on screen. */
export class LikeViews extends ItemElement {
    static observedAttributes = reflect(this, { counter: "views", readonly: false });
    constructor() {
        super(style());
        this.shadowRoot?.append(this.number, document.createElement("slot"));
    }
    appeared() {
        super.appeared();
        this.#countIfLoaded();
    }
    connectedCallback() {
        super.connectedCallback();
        connected.add(this);
        leaveListeners.add(LikeViews.#leave);
    }
    disconnectedCallback() {
        super.disconnectedCallback();
        connected.delete(this);
    }
    show() {
        queueMicrotask(() => this.#countIfLoaded()); // after a framework has set all attributes
    }
    /** Sends all views. Those of items that are still loading go separately, since an invalid one fails its request. */
    static #leave(how) {
        sendGathered();
        if (how === "hidden")
            return;
        for (const element of connected)
            if (element.entry?.state === "loading")
                element.#count();
        sendGathered();
    }
    #countIfLoaded() {
        if (this.entry?.state === "ready")
            this.#count((error) => this.report(error));
    }
    #count(failed) {
        if (!page || !this.entry || !this.onScreen || this.readonly || this.mistake)
            return;
        const [item, counter] = [this.entry.item, this.counterName];
        const key = `${counter} ${keyOf(item)}`;
        if (counted.has(key) || this.entry.weights(counter).length > 0)
            return;
        counted.add(key);
        gather(page, { item, counter, failed });
    }
}
