import { type Item, LikeError } from "./protocol.js";
export declare const invalid: (detail: string) => LikeError;
export declare const isPromise: (value: unknown) => boolean;
/** Returns the error for an argument that is not of the wanted kind. */
export declare function wrong(name: string, want: string, value: unknown): LikeError;
/** Returns an id, a counter or another name as text. */
export declare function textOf(value: unknown, name: string): string;
/** Returns a user's id. Sessions often have 0 or false for a visitor who is signed out, so those are no ids. */
export declare const userOf: (value: unknown, name?: string) => string;
export declare function objectOf(value: unknown, name: string, want: string): Record<string, unknown>;
/** Also accepts the API's spelling, which top lists and changes have. A change's `id` is not its item's. */
export declare function itemOf(value: unknown, name?: string): Item;
export declare function listOf<T>(value: unknown, name: string, each: (value: unknown, name: string) => T): T[];
/** Returns the API's fields for an item. */
export declare function wire(item: unknown, name?: string): {
    item_type: string;
    item_id: string;
};
/** Checks the option `likers`. It returns undefined for 0, because an older server refuses the field. */
export declare function likersOf(value: unknown): number | undefined;
/** Returns the API's fields for a read of several items. */
export declare const query: (items: unknown, counters?: unknown, likers?: number) => {
    items: {
        item_type: string;
        item_id: string;
    }[];
    counter_types: string[] | undefined;
    likers: number | undefined;
};
/** Warns once of each option that a call does not have. */
export declare function checkOptions(call: string, options: unknown, known: string[]): void;
/** Returns the known options that are set, as query parameters. `local` names options that are not sent. */
export declare function parametersOf(call: string, options: unknown, known: string[], local?: string[]): Record<string, string>;
export declare function topParameters(type: unknown, options: unknown, local?: string[]): {
    owner_id?: string | undefined;
    item_type: string;
};
export declare const historyParameters: (item: unknown, options: unknown) => {
    item_type: string;
    item_id: string;
};
export declare const followedParameters: (type: unknown, ids: unknown, counter: unknown) => {
    item_type: string;
    item_ids: string[];
    counter: string;
};
export declare const shareFields: (item: unknown, options: unknown) => {
    item_type: string;
    item_id: string;
    event_id: string | undefined;
};
