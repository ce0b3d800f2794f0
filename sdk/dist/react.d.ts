import { type DetailedHTMLProps, type HTMLAttributes } from "react";
import type { LikeButton, LikeViews } from "./index.js";
import { LikeError, type ItemReactions as Rendered, type Top, type TopOptions } from "./protocol.js";
type Props<E> = DetailedHTMLProps<HTMLAttributes<E>, E> & {
    "item-type": string;
    "item-id": string | number;
    counter?: string;
    "onlike-error"?: (event: CustomEvent<LikeError>) => void;
};
declare module "react" {
    namespace JSX {
        interface IntrinsicElements {
            "like-button": Props<LikeButton> & {
                label?: string;
            };
            "like-views": Props<LikeViews> & {
                readonly?: boolean;
            };
        }
    }
}
export interface ItemReactions<Counter extends string = string> {
    id: string;
    /** `unavailable`: the visitor may not see the item, or it is invalid. `unreachable`: nothing could be loaded yet. */
    state: "loading" | "ready" | "unavailable" | "unreachable";
    /** Counts and scores. One that is hidden or not loaded is undefined. */
    counts: Record<Counter, number | undefined>;
    mine: Record<Counter, boolean>;
    /**
     * True while an outage hides the visitor's own reactions. `mine` then lacks the unknown ones, `state` is `loading`
     * and `error` is set. `counts` is valid, and `toggle` sets an unknown reaction.
     */
    mineUnknown?: boolean;
    /**
     * With the option `likers`: the ids of the latest likers, newest first. Undefined until they are loaded, and if the
     * visitor may not list them. They follow the visitor's own like once the server has confirmed it.
     */
    likers?: string[];
    /** True once a click has waited three seconds for the server, until it is saved or has failed. */
    pending: boolean;
    /** True if the item takes no new reactions. `toggle` then only removes them. */
    locked: boolean;
    /** True once it is known that the visitor has no valid token. Ask them to sign in. */
    signedOut: boolean;
    /** Why the last click or read failed, or why the id or a counter is refused. */
    error: LikeError | undefined;
    /** Sets or removes the visitor's reaction. The result shows at once. */
    toggle(counter: Counter): void;
}
export interface ReactionsOptions {
    /** The result of `reactions` in likectl/server. It is shown, also on the server, until the browser has its own. */
    initial?: readonly Rendered[];
    /** How many of each item's latest likers to read, up to 3. They are those of the counter `likes`. */
    likers?: number;
}
/** Returns the live reactions of items, in their order. All hooks and elements of a page share one request and stream. */
export declare function useReactions<const Counter extends string>(type: string, ids: readonly string[], counters: readonly Counter[], options?: ReactionsOptions): ItemReactions<Counter>[];
export interface TopList {
    items: Top["items"];
    loading: boolean;
    /** Why the last read failed. `items` then has the list from before. */
    error?: LikeError;
}
export interface TopListOptions extends TopOptions {
    /** The seconds between reads; default 5. */
    refresh?: number;
    /** The result of `top` in likectl/server. It is shown, also on the server, until the browser has its own. */
    initial?: Top["items"];
}
/** Returns the most liked or the trending items, and reads them again every `refresh` seconds. */
export declare function useTop(type: string, options?: TopListOptions): TopList;
export {};
