import type { Token } from "./protocol.js";
/** Ends the reuse of fetched tokens. No event tells of a sign-in in another window, so each click asks again. */
export declare function expireTokens(): void;
export declare function resolveToken(token: Token): Promise<string | undefined>;
/** Returns a name for a token's user that outlasts the token. It is undefined if the token does not tell. */
export declare function userOf(token: string | undefined): string | undefined;
/** Returns a function that gets the visitor's token from a route of your backend, and reuses it for reads and views. */
export declare function tokenFrom(url: string): () => Promise<string | undefined>;
