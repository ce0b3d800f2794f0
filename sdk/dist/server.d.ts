import { type Options, type Viewer } from "./connection.js";
import { type LikedItem, type LikedOptions, type Liker, type ListOptions, type ListPage } from "./lists.js";
import { type BlockOp, type FollowOp, type ItemOp, type ItemSettings, type LikeOp, type Stored } from "./operations.js";
import { type CallOptions, type Change, type Changes, type FollowedLikers, type History, type HistoryOptions, type Item, type ItemReactions, LikeError, type Reacted, type ReadOptions, type ShareOptions, type Top, type TopOptions, type Totals, type Viewed, type ViewOptions, type Written } from "./protocol.js";
import { type Outcome } from "./viewbatch.js";
export type { Options } from "./connection.js";
export type { LikedItem, LikedOptions, Liker, ListOptions, ListPage } from "./lists.js";
export type { BlockOp, FollowOp, ItemOp, ItemSettings, LikeOp, Stored } from "./operations.js";
export type { CallOptions, Change, Changes, FollowedLikers, History, HistoryOptions, Item, ItemReactions, Reacted, ReadOptions, ShareOptions, Top, TopOptions, Totals, Viewed, ViewOptions, Written, } from "./protocol.js";
export { verifyWebhook } from "./signing.js";
export type { Outcome } from "./viewbatch.js";
export { LikeError };
export interface PageOptions extends ReadOptions, CallOptions {
    /** Returns within so many milliseconds. In an outage, each item then has an `error` instead of counts. */
    within?: number;
}
export interface ChangesOptions extends CallOptions {
    /** Only the changes of these counters or groups. */
    counters?: string[];
    causes?: Change["cause"][];
    onRetry?: (error: LikeError) => void;
}
/**
 * Calls likectl for any user. Failed calls throw a LikeError, and are not retried. `reactions` and the lists include this
 * object's own calls of `like` and `unlike` at every tier, so share one. The option `signal` ends a call.
 */
export declare class Likes {
    #private;
    constructor(options: Options);
    /** Returns a token for a user's browser or app. */
    signToken(user: string, seconds?: number): Promise<string>;
    like(user: string, item: Item, counter?: string, options?: CallOptions): Promise<Reacted>;
    unlike(user: string, item: Item, counter?: string, options?: CallOptions): Promise<Reacted>;
    /** Counts a view. It is not safe to repeat. */
    view(viewer: Viewer, item: Item, options?: CallOptions): Promise<Written>;
    /**
     * Counts a view of each of up to 100 items in one request, and returns their outcomes in order. With `eventId` it is
     * safe to repeat.
     */
    views(viewer: Viewer, items: Item[], options?: ViewOptions & CallOptions): Promise<Viewed[]>;
    /** Counts a user's share of an item. With `eventId` it is safe to repeat. */
    share(user: string, item: Item, options?: ShareOptions & CallOptions): Promise<Written>;
    /** Returns the counts of up to 500 items and the viewer's own reactions, in the items' order. */
    reactions(viewer: Viewer, items: Item[], counters?: string[], options?: PageOptions): Promise<ItemReactions[]>;
    /** Lists the likers whom a signed-in viewer may see. It throws `hidden` if the list is closed to them. */
    likers(viewer: string, item: Item, options?: ListOptions & CallOptions): AsyncGenerator<Liker>;
    /** Returns one page of `likers`, with the cursor of the next. */
    likersPage(viewer: string, item: Item, options?: ListOptions & CallOptions): Promise<ListPage<Liker>>;
    /** Lists an item's likers, also of a private item or a closed list. */
    allLikers(item: Item, options?: ListOptions & CallOptions): AsyncGenerator<Liker>;
    /** Returns, for each of up to 50 items, up to three likers whom the viewer follows. */
    followedLikers(viewer: Viewer, type: string, ids: string[], counter?: string, options?: CallOptions): Promise<FollowedLikers>;
    /**
     * Lists the items that a user likes, including the private ones that they may see. Before you show the list to
     * another viewer, drop the items that `reactions` does not find for them.
     */
    liked(user: string, options?: LikedOptions & CallOptions): AsyncGenerator<LikedItem>;
    /** Returns one page of `liked`, with the cursor of the next. */
    likedPage(user: string, options?: LikedOptions & CallOptions): Promise<ListPage<LikedItem>>;
    /** Returns how many reactions a user has given and received. From tier 3 on, they can lack the latest writes. */
    totals(user: string, options?: CallOptions): Promise<Totals>;
    top(viewer: Viewer, type: string, options?: TopOptions & CallOptions): Promise<Top["items"]>;
    history(viewer: Viewer, item: Item, options?: HistoryOptions & CallOptions): Promise<History["days"]>;
    /**
     * Follows the change feed from a cursor, from "now", or from its start. Store `next_cursor` after each page, also an
     * empty one. It retries during an outage, and `signal` ends it without an error.
     */
    changes(cursor?: string, options?: ChangesOptions): AsyncGenerator<Changes>;
    setItem(item: Item, settings: ItemSettings, options?: CallOptions): Promise<void>;
    deleteItem(item: Item, options?: CallOptions): Promise<void>;
    block(blocker: string, blocked: string, options?: CallOptions): Promise<void>;
    unblock(blocker: string, blocked: string, options?: CallOptions): Promise<void>;
    follow(follower: string, followee: string, options?: CallOptions): Promise<void>;
    unfollow(follower: string, followee: string, options?: CallOptions): Promise<void>;
    /**
     * Adds or removes up to 1000 reactions in one request, and returns their outcomes in order. Each can fail alone, but a
     * malformed one fails the call. From tier 2 on, a read may lack them for a few seconds.
     */
    setLikes(ops: LikeOp[], options?: CallOptions): Promise<(Outcome & Partial<Reacted>)[]>;
    /** Changes the settings of up to 1000 items in one request. */
    setItems(ops: ItemOp[], options?: CallOptions): Promise<Stored>;
    /** Adds or removes up to 1000 blocks in one request. */
    setBlocks(ops: BlockOp[], options?: CallOptions): Promise<Stored>;
    /** Adds or removes up to 1000 follows in one request. */
    setFollows(ops: FollowOp[], options?: CallOptions): Promise<Stored>;
    /** Erases a user for good, waits until that is done, and returns the signed receipt. It needs erase.api. */
    erase(user: string, options?: CallOptions): Promise<object>;
}
