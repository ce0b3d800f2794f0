import { ItemElement } from "./element.js";
/** `<like-views item-type="post" item-id="42">` shows an item's views, and counts one when it comes on screen. */
export declare class LikeViews extends ItemElement {
    #private;
    static readonly observedAttributes: string[];
    /** Shows the count without adding to it. */
    readonly: boolean;
    constructor();
    protected appeared(): void;
    connectedCallback(): void;
    disconnectedCallback(): void;
    protected show(): void;
}
