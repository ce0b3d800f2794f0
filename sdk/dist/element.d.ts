import type { Entry, View } from "./entry.js";
import { type LikeError } from "./protocol.js";
/** Server-side rendering imports this module without a DOM. */
declare const Base: typeof HTMLElement;
/** Returns a function that builds a style sheet on its first call. */
export declare function sheet(css: string): () => CSSStyleSheet;
export declare function part<K extends keyof HTMLElementTagNameMap>(tag: K, name: string): HTMLElementTagNameMap[K];
/**
 * Gives an element a property for each attribute, because React and Vue assign properties. It takes the properties'
 * defaults, where false stands for a boolean attribute, and returns the attributes' names.
 */
export declare function reflect(type: {
    prototype: HTMLElement;
}, defaults: Record<string, string | false>): string[];
/** An element that shows one live count of an item. Ids and labels are only ever set as text. */
export declare abstract class ItemElement extends Base implements View {
    #private;
    itemType: string;
    itemId: string;
    counter: string;
    onScreen: boolean;
    protected readonly number: HTMLSpanElement;
    protected entry: Entry | undefined;
    constructor(style: CSSStyleSheet);
    /** Called when the element comes on screen. */
    protected appeared(): void;
    get counterName(): string;
    connectedCallback(): void;
    disconnectedCallback(): void;
    attributeChangedCallback(_name: string, before: string | null, now: string | null): void;
    render(): void;
    protected abstract show(count: number | undefined): void;
    /** Why the server refuses this element's attributes. */
    protected get mistake(): LikeError | undefined;
    /** Dispatches `like-error`, once for each error. */
    protected report(error: LikeError | undefined): void;
    /** Whether an error was dispatched, and no listener has shown a message of its own. */
    protected wantsMessage(error: LikeError): boolean;
}
export {};
