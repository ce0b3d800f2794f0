import { type Change, type Changes, type History, type HistoryOptions, type Item, type ItemReactions, LikeError, type ReadOptions, type Token, type Top, type TopOptions, type Viewed, type ViewOptions, type Written } from "./protocol.js";
export type { Change, Changes, History, HistoryOptions, Item, ItemReactions, ReadOptions, Top, TopOptions, Viewed, ViewOptions, Written, } from "./protocol.js";
export { verifyWebhook } from "./signing.js";
export { LikeError };
export interface Options {
    url: string;
    /** The 32 bytes of the file `secret` in the server's data folder, or their text. Default: LIKECTL_SECRET. */
    secret?: Uint8Array | string;
    /** A service token, instead of the secret. `signToken` then does not work. */
    token?: Token;
    /** The server's auth.issuer and auth.audience, if you changed them. */
    issuer?: string;
    audience?: string;
}
/** Omitted settings keep their value. */
export interface ItemSettings {
    owner?: string;
    /** The API's name for `owner`. */
    owner_id?: string;
    visibility?: "public" | "followers" | "private";
    state?: "live" | "hidden" | "deleted";
    counts?: "shown" | "hidden";
    /** The category, thread or community, for top lists. "" removes it. */
    topic?: string;
    /** A locked item stays visible, and refuses new reactions with 403. */
    locked?: boolean;
}
export interface PageOptions extends ReadOptions {
    /** Returns within so many milliseconds. In an outage, each item then has an `error` instead of counts. */
    within?: number;
}
export interface Liker {
    user_id: string;
    liked_at: string | null;
}
export interface ListOptions {
    counter?: string;
    order?: "latest";
}
export interface ChangesOptions {
    /** Only the changes of these counters or groups. */
    counters?: string[];
    causes?: Change["cause"][];
    signal?: AbortSignal;
    onRetry?: (error: LikeError) => void;
}
/** The user whose view a read returns, or undefined for a visitor who is signed out. */
type Viewer = string | null | undefined;
/**
 * Calls likectl for any user. Failed calls throw a LikeError, and are not retried. `reactions` and `likers` include this
 * object's own likes and unlikes at every tier, so share one.
 */
export declare class Likes {
    #private;
    constructor(options: Options);
    /** Returns a token for a user's browser or app. */
    signToken(user: string, seconds?: number): Promise<string>;
    like(user: string, item: Item, counter?: string): Promise<Written>;
    unlike(user: string, item: Item, counter?: string): Promise<Written>;
    /** Counts a view. It is not safe to repeat. */
    view(viewer: Viewer, item: Item): Promise<Written>;
    /**
     * Counts a view of each of up to 100 items in one request, and returns their outcomes in order. With `eventId` it is
     * safe to repeat.
     */
    views(viewer: Viewer, items: Item[], options?: ViewOptions): Promise<Viewed[]>;
    /** Returns the counts of up to 500 items and the viewer's own reactions, in the items' order. */
    reactions(viewer: Viewer, items: Item[], counters?: string[], options?: PageOptions): Promise<ItemReactions[]>;
    /** Lists the likers whom a signed-in viewer may see. It throws `hidden` if the list is closed to them. */
    likers(viewer: string, item: Item, options?: ListOptions): AsyncGenerator<Liker>;
    /** Lists an item's likers, also of a private item or a closed list. */
    allLikers(item: Item, options?: ListOptions): AsyncGenerator<Liker>;
    top(viewer: Viewer, type: string, options?: TopOptions): Promise<Top["items"]>;
    history(viewer: Viewer, item: Item, options?: HistoryOptions): Promise<History["days"]>;
    /**
     * Follows the change feed from a cursor, from "now", or from its start. Store `next_cursor` after each page, also an
     * empty one. It retries during an outage, and ends within a few seconds of `signal`.
     */
    changes(cursor?: string, options?: ChangesOptions): AsyncGenerator<Changes>;
    /** An unknown setting is an error: ignoring a misspelled `visibility` would leave the item public. */
    setItem(item: Item, settings: ItemSettings): Promise<void>;
    deleteItem(item: Item): Promise<void>;
    block(blocker: string, blocked: string): Promise<void>;
    unblock(blocker: string, blocked: string): Promise<void>;
    follow(follower: string, followee: string): Promise<void>;
    unfollow(follower: string, followee: string): Promise<void>;
    /** Erases a user for good, waits until that is done, and returns the signed receipt. It needs erase.api. */
    erase(user: string): Promise<object>;
}
