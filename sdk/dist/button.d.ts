import { ItemElement } from "./element.js";
/** `<like-button item-type="post" item-id="42">` toggles a like or another reaction. */
export declare class LikeButton extends ItemElement {
    #private;
    static readonly observedAttributes: string[];
    /** The name for screen readers. */
    label: string;
    constructor();
    protected appeared(): void;
    protected show(count: number | undefined): void;
}
