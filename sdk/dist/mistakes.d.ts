import { type Item, type LikeError } from "./protocol.js";
/** The ids, types and counters that the server has refused. They are left out, so that the rest of a page works. */
export declare class Mistakes {
    #private;
    of(item: Item, counter: string): LikeError | undefined;
    /** Records the entry of a request that an error names. If it names none, all the items are at fault. */
    add(error: LikeError, items: Item[], counters: string[]): void;
}
