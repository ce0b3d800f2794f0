import { type Item, type Reactions } from "./protocol.js";
/** The tokens of a client's recent likes and unlikes. */
export declare class Versions {
    #private;
    readonly keepFor: number;
    /** The default is enough for counts, which are at most 3 s old without a token. */
    constructor(keepFor?: number);
    add(user: string, item: Item, tokens: string[]): void;
    /** Keeps the tokens of a 202 for its user alone. Other viewers' reads would wait in vain while the outage lasts. */
    addAccepted(user: string, item: Item, tokens: string[]): void;
    /** Returns the tokens for a request about some items: the viewer's own first, and then the newest of other users. */
    forRead(viewer: string | undefined, items: Item[]): string[];
    /** Returns the tokens of a user's newest writes to any item. */
    forUser(user: string): string[];
}
/** Returns the tokens in the response to a write. The write's own comes last. */
export declare const tokensIn: (headers: Headers) => string[];
export declare const minVersion: (tokens: string[]) => Record<string, string>;
/** Reads with the tokens, and again without them if they may have made the read fail. */
export declare function readIncluding<T>(tokens: string[], read: (tokens: string[]) => Promise<T>): Promise<T>;
/**
 * Is like `readIncluding`, but also reads single items again. That includes items that had no token, because any token
 * makes the server bypass its cache of unknown text ids.
 */
export declare function reactionsIncluding(tokens: string[], items: Item[], read: (items: Item[], tokens: string[]) => Promise<Reactions>): Promise<Reactions>;
