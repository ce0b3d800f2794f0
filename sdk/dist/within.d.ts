import { type Item, type ItemReactions } from "./protocol.js";
/** Returns the items without counts if a read is late or meets an outage. A mistake of the caller is still thrown. */
export declare function pageWithin(ms: number, items: Item[], read: () => Promise<ItemReactions[]>): Promise<ItemReactions[]>;
