import { type LikedItem, type LikedOptions, type Liker, type ListOptions, type ListPage } from "./lists.js";
import { type Changes, type FollowedLikers, type History, type HistoryOptions, type Item, type Reacted, type Reactions, type ReadOptions, type ShareOptions, type Token, type Top, type TopOptions, type Update, type Viewed, type ViewOptions, type Written } from "./protocol.js";
/** The keys of the members that only the package itself uses. */
export declare const lastToken: unique symbol;
export declare const setWith: unique symbol;
/** A client of likectl's HTTP API. Its reads include its own earlier writes. */
export declare class Client {
    #private;
    constructor(url: string, token?: Token);
    /** The API's absolute address. It is resolved late, because server-side rendering has no location. */
    get url(): string;
    token(): Promise<string | undefined>;
    /** The token for a request that cannot wait for a new one. Undefined if the visitor may have changed. */
    get [lastToken](): string | undefined;
    /** Likes or unlikes an item. */
    set(item: Item, on: boolean, counter?: string): Promise<Reacted>;
    /**
     * Is like `set`, but starts its request at once. With a signal, the request ends with the page, because
     * Chromium cannot abort one that outlives it.
     */
    [setWith](item: Item, on: boolean, counter: string, token?: string, signal?: AbortSignal): Promise<Reacted>;
    /** Counts a view, or an event of a configured tally. */
    view(item: Item, counter?: string): Promise<Written>;
    /** Counts a view of each of up to 100 items in one request, and returns their outcomes in order. */
    views(items: Item[], options?: ViewOptions): Promise<Viewed[]>;
    /** Counts the visitor's share of an item. With `eventId` it is safe to repeat. */
    share(item: Item, options?: ShareOptions): Promise<Written>;
    /** Returns the counts of up to 500 items, and the visitor's own reactions. */
    reactions(items: Item[], counters?: string[], options?: ReadOptions): Promise<Reactions>;
    /** Returns the most liked or the trending items of a type. */
    top(type: string, options?: TopOptions): Promise<Top>;
    /** Returns an item's count on each day up to today. */
    history(item: Item, options?: HistoryOptions): Promise<History>;
    /** Returns, for each of up to 50 items, up to three likers whom the visitor follows. */
    followedLikers(type: string, ids: string[], counter?: string): Promise<FollowedLikers>;
    /** Returns a page of the likers whom the visitor may see. It throws `hidden` if the list is closed to them. */
    likersPage(item: Item, options?: ListOptions): Promise<ListPage<Liker>>;
    /** Returns a page of the items that the visitor likes. */
    likedPage(options?: LikedOptions): Promise<ListPage<LikedItem>>;
    /** Returns the next changes, waiting up to `wait` seconds for one. It needs a service token, so call it on a server. */
    changes(options?: {
        cursor?: string;
        limit?: number;
        wait?: number;
    }): Promise<Changes>;
    /**
     * Calls `update` with the current counts of up to 500 items and then with their changes, until the returned
     * function is called. It reconnects by itself, and calls `lost` each time it has to.
     */
    watch(items: Item[], counters: string[], update: (u: Update) => void, lost?: () => void): () => void;
    /** The version of this client's last write to an item. */
    version(item: Item): string | undefined;
    /** Makes later requests for an item include a write, which may be another client's. */
    remember(item: Item, version: string): void;
}
