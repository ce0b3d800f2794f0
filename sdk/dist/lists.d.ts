export interface ListOptions {
    counter?: string;
    order?: "latest";
    /** The most entries to return. Without it, a loop gets the whole list, and a page has up to 100. */
    limit?: number;
    /** The `next_cursor` of an earlier page, which must have had the same `counter` and `order`. */
    cursor?: string;
}
export interface LikedOptions extends ListOptions {
    /** Only the items of this type. */
    type?: string;
}
export interface Liker {
    user_id: string;
    liked_at: string | null;
}
export interface LikedItem {
    item_type: string;
    item_id: string;
    liked_at: string | null;
}
export interface ListPage<T> {
    entries: T[];
    /** The `cursor` of the following page, or "" at the end of the list. */
    next_cursor: string;
}
type Fields = Record<string, string | undefined>;
/** Sends a GET request with further headers. */
export type Get = <T>(route: string, fields: object, headers: Record<string, string>) => Promise<T>;
/** A list that the API returns in pages. */
export declare class List<T> {
    #private;
    constructor({ limit, ...fields }: Fields, request: (fields: object) => Promise<ListPage<T>>);
    entries(): AsyncGenerator<T>;
    /** Returns a page that is full unless the list ends. A single response can be shorter. */
    page(): Promise<ListPage<T>>;
}
export declare const likersParameters: (item: unknown, options: unknown) => Fields;
export declare function likedParameters(options: unknown): Fields;
/** Returns an item's likers. `tokens` returns the version tokens for each request. */
export declare function likersList(fields: Fields, get: Get, tokens: () => string[]): List<Liker>;
/** Returns a user's likes. `tokens` returns the version tokens for each request. */
export declare function likedList(fields: Fields, get: Get, tokens: () => string[]): List<LikedItem>;
export {};
