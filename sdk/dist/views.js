import { page } from "./current.js";
import { ItemElement, reflect, sheet } from "./element.js";
import { asError, keyOf } from "./protocol.js";
const style = sheet("");
/** The views counted since the page was loaded. Frameworks and virtual lists create an element many times. */
const counted = new Set();
/** `<like-views item-type="post" item-id="42">` shows an item's views, and counts one when it comes on screen. */
export class LikeViews extends ItemElement {
    static observedAttributes = reflect(this, { counter: "views", readonly: false });
    #onScreen = false;
    constructor() {
        super(style());
        this.shadowRoot?.append(this.number, document.createElement("slot"));
        new IntersectionObserver((changes) => {
            this.#onScreen = changes.at(-1)?.isIntersecting ?? false;
            this.#count();
        }).observe(this);
    }
    show() {
        queueMicrotask(() => this.#count()); // after a framework has set all attributes
    }
    #count() {
        if (!this.#onScreen || this.readonly || this.mistake || this.entry?.state !== "ready")
            return;
        const [item, counter] = [this.entry.item, this.counterName];
        const key = `${counter} ${keyOf(item)}`;
        if (counted.has(key) || this.entry.weights(counter).length > 0)
            return;
        counted.add(key);
        page?.orPublic((client) => client.view(item, counter)).catch((cause) => this.report(asError(cause)));
    }
}
