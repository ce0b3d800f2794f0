import { type Change } from "./protocol.js";
/** Returns the server's secret from its 32 bytes, or from their text in base64 or hex. */
export declare function secretOf(secret: unknown, name: string): Uint8Array;
export declare function signJwt(secret: Uint8Array, claims: object): Promise<string>;
/**
 * Checks a webhook's signature and age, and returns its changes. `secrets` is the text of the webhook's secret file.
 * `body` must be the raw body, not parsed JSON. `gap` means that changes were missed.
 */
export declare function verifyWebhook(secrets: string | Uint8Array, headers: Headers | Record<string, string | string[] | undefined>, body: string | Uint8Array | ArrayBuffer): Promise<{
    changes: Change[];
    gap: boolean;
}>;
