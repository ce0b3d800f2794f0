import { LikeButton } from "./button.js";
import { Client } from "./client.js";
import { LikeError, type Token } from "./protocol.js";
import { LikeViews } from "./views.js";
export type { LikedItem, LikedOptions, Liker, ListOptions, ListPage } from "./lists.js";
export type { Change, Changes, Counts, FollowedLikers, History, HistoryOptions, Item, Reacted, Reactions, ReadOptions, ShareOptions, Token, Top, TopOptions, Update, Viewed, ViewOptions, Written, } from "./protocol.js";
export { Client, type LikeButton, LikeError, type LikeViews };
declare global {
    interface HTMLElementTagNameMap {
        "like-button": LikeButton;
        "like-views": LikeViews;
    }
    interface GlobalEventHandlersEventMap {
        "like-error": CustomEvent<LikeError>;
    }
}
/**
 * Defines the elements, and sets the API's address and the visitor's token. Call it again after signing in or out.
 * `tokenUrl` is a route of your backend that returns the token as text, or 401, 403 or a redirect to
 * a login page if nobody is signed in. On a server it only returns the client.
 */
export declare function configure(options: {
    url: string;
    token?: Token;
    tokenUrl?: string;
}): Client;
