import { part } from "./element.js";
import { placeNear } from "./placement.js";
/** A message that does not float is only there for screen readers. */
export const messageStyle = `
[part=status]:not([popover]) { position: fixed; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%) }
[part=status][popover] { position: fixed; inset: 0 auto auto 0; z-index: 2147483647; box-sizing: border-box;
  width: max-content; max-width: calc(100vw - 8px); margin: 0; padding: .3em .6em; font-size: max(14px, .875em);
  line-height: 1.3; white-space: normal; color: #fff; background: #222; border: 1px solid #888; border-radius: .3em;
  cursor: pointer }
`;
/**
 * A button's live region. It floats in the top layer, where no container clips it and it moves nothing, until the
 * visitor turns to something else.
 */
export class Message {
    anchor;
    element = part("span", "status");
    #dismissed = false;
    /** Ends the listeners of a floating message. */
    #floating;
    constructor(anchor) {
        this.anchor = anchor;
        this.element.setAttribute("role", "status");
    }
    show(text) {
        if (this.element.textContent !== text) {
            this.#sink();
            this.#dismissed = false;
            this.element.textContent = text; // only a new text is set, or it would be announced again
        }
        if (text && !this.#dismissed && !this.#floating)
            this.#float();
    }
    dismiss() {
        this.#dismissed = true;
        this.#sink();
    }
    #float() {
        if (!this.anchor.onScreen || !this.anchor.isConnected)
            return;
        this.#floating = new AbortController();
        const { signal } = this.#floating;
        addEventListener("click", this.#dismissElsewhere, { capture: true, signal });
        addEventListener("keydown", ({ key }) => key === "Escape" && this.dismiss(), { capture: true, signal });
        this.element.setAttribute("popover", "manual");
        this.#follow(signal, "");
    }
    #sink() {
        this.#floating?.abort();
        this.#floating = undefined;
        this.element.removeAttribute("popover");
    }
    /** Keeps the message near its button. No event reports all the ways in which that can move. */
    #follow(signal, before) {
        if (signal.aborted)
            return;
        if (!this.anchor.onScreen || !this.anchor.isConnected)
            return this.#sink();
        this.element.togglePopover?.(true); // in an older browser, it is only fixed
        const now = JSON.stringify([this.anchor.getBoundingClientRect(), innerWidth, innerHeight, scrollX, scrollY]);
        if (now !== before)
            placeNear(this.element, this.anchor);
        requestAnimationFrame(() => this.#follow(signal, now));
    }
    /** The message stays while the visitor clicks other like buttons, since each failed click must say so. */
    #dismissElsewhere = (event) => {
        const onButton = event.composedPath().some((target) => target instanceof this.anchor.constructor);
        if (!onButton)
            this.dismiss();
    };
}
