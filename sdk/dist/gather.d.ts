import type { Page } from "./page.js";
import { type Item, LikeError } from "./protocol.js";
export interface View {
    item: Item;
    counter: string;
    failed?(error: LikeError): void;
}
/** Counts a view in a moment, together with others. */
export declare function gather(page: Page, view: View): void;
export declare function sendGathered(): void;
