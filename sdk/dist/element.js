import { page, pageListeners } from "./current.js";
import { formatsFor } from "./numbers.js";
import { fold } from "./protocol.js";
/** Server-side rendering imports this module without a DOM. */
const Base = globalThis.HTMLElement ?? Object;
const commonStyle = `
:host { display: inline-flex; align-items: center; gap: .5em; vertical-align: middle }
:host([hidden]) { display: none }
[part=count] { font-variant-numeric: tabular-nums }
[part=count]:empty { display: none }
`;
/** Returns a function that builds a style sheet on its first call. */
export function sheet(css) {
    let built;
    return () => {
        if (!built) {
            built = new CSSStyleSheet();
            built.replaceSync?.(commonStyle + css); // jsdom lacks it
        }
        return built;
    };
}
export function part(tag, name) {
    const element = document.createElement(tag);
    element.setAttribute("part", name); // test DOMs lack the property
    return element;
}
/**
 * Gives an element a property for each attribute, because React and Vue assign properties. It takes the properties'
 * defaults, where false stands for a boolean attribute, and returns the attributes' names.
 */
export function reflect(type, defaults) {
    return Object.entries({ itemType: "", itemId: "", ...defaults }).map(([property, fallback]) => {
        const name = property.replace(/[A-Z]/, "-$&").toLowerCase();
        Object.defineProperty(type.prototype, property, {
            get() {
                return fallback === false ? this.hasAttribute(name) : (this.getAttribute(name) ?? fallback);
            },
            set(value) {
                if (value === undefined || value === null || value === false)
                    this.removeAttribute(name);
                else
                    this.setAttribute(name, fallback === false ? "" : String(value));
            },
        });
        return name;
    });
}
/** An element that shows one live count of an item. Ids and labels are only ever set as text. */
export class ItemElement extends Base {
    onScreen = false;
    number = part("span", "count");
    entry;
    /** The errors that were dispatched, and whether their message is to be shown. */
    #reported = new WeakMap();
    constructor(style) {
        super();
        this.attachShadow({ mode: "open", delegatesFocus: true }).adoptedStyleSheets = [style];
        if (!globalThis.IntersectionObserver)
            return; // jsdom has no screen
        new IntersectionObserver((changes) => {
            this.onScreen = changes.at(-1)?.isIntersecting ?? false;
            if (this.onScreen)
                this.appeared();
        }).observe(this);
    }
    /** Called when the element comes on screen. */
    appeared() {
        if (this.entry)
            page?.appeared(this.entry);
    }
    get counterName() {
        return fold(this.counter);
    }
    connectedCallback() {
        // A property that was assigned before this script had loaded hides its accessor.
        for (const [property, value] of Object.entries(this)) {
            if (!(property in Object.getPrototypeOf(this)))
                continue;
            Reflect.deleteProperty(this, property);
            Reflect.set(this, property, value);
        }
        pageListeners.add(this.#attach);
        this.#attach();
    }
    disconnectedCallback() {
        pageListeners.delete(this.#attach);
        this.#detach();
    }
    attributeChangedCallback(_name, before, now) {
        if (before !== now && pageListeners.has(this.#attach))
            this.#attach();
    }
    render() {
        // A listener may attach the element anew, so the state is read after the events.
        this.report(page?.tokenError);
        this.report(page?.readError);
        this.report(this.mistake ?? this.entry?.failure(this.counterName));
        const count = this.entry?.count(this.counterName);
        this.#showNumber(count);
        this.show(count);
    }
    /** Shows a count in its short form, with the exact one as a tooltip. */
    #showNumber(count) {
        const { compact, exact } = formatsFor(this);
        const short = count === undefined ? "" : compact.format(count);
        const full = count === undefined ? "" : exact.format(count);
        this.number.textContent = short;
        if (full === short)
            this.number.removeAttribute("title");
        else
            this.number.title = full;
    }
    /** Why the server refuses this element's attributes. */
    get mistake() {
        return this.entry && page?.mistakes.of(this.entry.item, this.counterName);
    }
    /** Dispatches `like-error`, once for each error. */
    report(error) {
        if (!error || this.#reported.has(error))
            return;
        this.#reported.set(error, false);
        const event = new CustomEvent("like-error", { detail: error, bubbles: true, composed: true, cancelable: true });
        this.#reported.set(error, this.dispatchEvent(event));
    }
    /** Whether an error was dispatched, and no listener has shown a message of its own. */
    wantsMessage(error) {
        return this.#reported.get(error) === true;
    }
    #attach = () => {
        this.#detach();
        const item = { type: this.itemType, id: this.itemId };
        if (item.type && item.id)
            this.entry = page?.add(item, this);
        this.render();
    };
    #detach() {
        if (this.entry)
            page?.remove(this.entry, this);
        this.entry = undefined;
    }
}
