import type { Item } from "./protocol.js";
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
export interface LikeOp {
    user: string;
    item: Item;
    /** Default: `likes`. */
    counter?: string;
    remove?: boolean;
}
export interface ItemOp extends ItemSettings {
    item: Item;
}
/** `blocker` hides all of that user's items, and `item` only one. */
export type BlockOp = ({
    blocker: string;
} | {
    item: Item;
}) & {
    blocked: string;
    remove?: boolean;
};
export interface FollowOp {
    follower: string;
    followee: string;
    remove?: boolean;
}
/** The result of a batch of items, blocks or follows. */
export interface Stored {
    /** How many of them differ from before. */
    changed: number;
    /**
     * The indexes of the operations that name an erased user. Such a block or follow is skipped, and such an item is
     * stored without that owner.
     */
    erased: number[];
}
export declare const likeFields: (user: unknown, item: unknown, counter?: unknown) => {
    item_type: string;
    item_id: string;
    user_id: string;
    counter: string;
};
/** Refuses an unknown setting: ignoring a misspelled `visibility` would leave the item public. */
export declare function itemFields(item: unknown, settings: ItemSettings): {
    item_type: string;
    item_id: string;
};
export declare const blockFields: (blocker: unknown, blocked: unknown) => {
    blocker_id: string;
    blocked_id: string;
};
export declare const followFields: (follower: unknown, followee: unknown) => {
    follower_id: string;
    followee_id: string;
};
export declare const likeOps: (ops: unknown) => object[];
export declare const itemOps: (ops: unknown) => {
    item_type: string;
    item_id: string;
}[];
export declare const blockOps: (ops: unknown) => object[];
export declare const followOps: (ops: unknown) => object[];
