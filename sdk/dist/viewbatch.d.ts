import { type LikeError, type Viewed, type ViewOptions } from "./protocol.js";
/** Returns a version 7 UUID, whose order keeps the server's index compact. Pages on plain HTTP lack randomUUID. */
export declare function newEventId(): string;
/** Checks the arguments of `views`, and returns the API's fields. */
export declare function viewsQuery(items: unknown, options: ViewOptions): {
    items: {
        item_type: string;
        item_id: string;
    }[];
    counter: string;
    event_id: string;
};
type Query = ReturnType<typeof viewsQuery>;
type Post = <T>(route: string, fields: object) => Promise<T>;
/** The outcome of one of several writes. */
export type Outcome = Omit<Viewed, "item">;
interface Answer {
    count?: number;
    hidden?: true;
    error?: string;
    detail?: string;
}
export declare function outcomeOf({ count, hidden, error, detail }: Answer): Outcome;
export declare const failedWith: ({ code, message }: LikeError) => Outcome;
/** Returns an outcome for each item. */
export declare function sendViews(query: Query, post: Post): Promise<Outcome[]>;
export {};
