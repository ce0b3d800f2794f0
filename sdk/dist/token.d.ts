import type { Token } from "./protocol.js";
export declare function resolveToken(token: Token): Promise<string | undefined>;
/** Returns a function that gets the visitor's token from a route of your backend, and reuses it for up to a minute. */
export declare function tokenFrom(url: string): () => Promise<string | undefined>;
