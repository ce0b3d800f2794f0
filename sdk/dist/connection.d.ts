import { type Token } from "./protocol.js";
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
/** The user whose view a read returns, or undefined for a visitor who is signed out. */
export type Viewer = string | null | undefined;
/** What a request has beside its fields. */
export interface Extras {
    headers?: Record<string, string>;
    signal?: AbortSignal;
}
/** Sends requests to one server, as the service or for a viewer. */
export declare class Connection {
    #private;
    constructor(options: Options);
    sign(sub: string, scope: string, seconds: number): Promise<string>;
    /** Requests for a signed-out visitor carry no token, because a service sees private items. */
    as<T>(viewer: Viewer, method: string, route: string, fields: object, extras?: Extras): Promise<T>;
    call<T>(method: string, route: string, fields: object, extras?: Extras): Promise<T>;
    sendAsService<T>(method: string, route: string, fields: object, extras?: Extras): Promise<[T, Headers]>;
}
