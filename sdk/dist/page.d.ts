import { Client } from "./client.js";
import { Entry, type Host, type View } from "./entry.js";
import { Mistakes } from "./mistakes.js";
import { type Item, LikeError } from "./protocol.js";
/** The items of a page: one request loads them all, and one stream keeps them up to date. */
export declare class Page implements Host {
    #private;
    readonly client: Client;
    groups: Record<string, string>;
    weights: Record<string, number>;
    /** Undefined until the first response. */
    signedIn: boolean | undefined;
    /** Why the last read failed. It is retried. */
    readError: LikeError | undefined;
    /** Why the page shows public counts although it was given a token. */
    tokenError: LikeError | undefined;
    readonly mistakes: Mistakes;
    constructor(client: Client);
    add(item: Item, view: View): Entry;
    remove(entry: Entry, view: View): void;
    load(entry: Entry): void;
    /** Makes an entry live that has come on screen. */
    appeared(entry: Entry): void;
    clicked({ item }: Entry, counters: string[], time: number): void;
    wrote({ item }: Entry): void;
    /** Takes a token that was just fetched, and reads everything again if its user has changed. */
    readonly noticeUser: (token: string | undefined) => void;
    close(): void;
    /** Makes a request as the visitor, or without a token if theirs is refused or cannot be had. */
    orPublic<T>(request: (client: Client) => Promise<T>, visitor?: Client): Promise<T>;
}
