import { type Item, type ItemReactions, type Reactions } from "./protocol.js";
/** Returns each item's part of a response, with the counters spelled as the caller did. */
export declare function pageOf(answer: Reactions, items: Item[], counters?: string[], lenient?: boolean): ItemReactions[];
