// Tokens and webhook signatures. They use Web Crypto, so the package imports nothing from Node.js.
import { isPromise } from "./check.js";
import { LikeError } from "./protocol.js";
/** How far a webhook's timestamp may be from now, in seconds. */
const tolerance = 300;
const utf8 = (text) => new TextEncoder().encode(text);
const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
const base64url = (bytes) => btoa(String.fromCharCode(...bytes))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
const hmacKey = (secret) => crypto.subtle.importKey("raw", new Uint8Array(secret), { name: "HMAC", hash: "SHA-256" }, false, ["sign", "verify"]);
/** Returns the server's secret from its 32 bytes, or from their text in base64 or hex. */
export function secretOf(secret, name) {
    if (ArrayBuffer.isView(secret) && secret.byteLength === 32)
        return new Uint8Array(secret.buffer, secret.byteOffset, 32);
    const text = typeof secret === "string" ? secret.trim() : "";
    if (/^[\da-f]{64}$/i.test(text))
        return Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
    if (/^[\w+/-]{43}=?$/.test(text))
        return fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
    throw new TypeError(`${name} must be the 32 bytes of the server's file "secret", or their text in base64 or hex`);
}
/** Returns the text of a string or of bytes, and undefined for any other value. */
function decode(value) {
    if (typeof value === "string")
        return value;
    if (ArrayBuffer.isView(value) || /ArrayBuffer]$/.test(Object.prototype.toString.call(value))) {
        return new TextDecoder().decode(value);
    }
}
export async function signJwt(secret, claims) {
    const text = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => base64url(utf8(JSON.stringify(part)))).join(".");
    return `${text}.${base64url(new Uint8Array(await crypto.subtle.sign("HMAC", await hmacKey(secret), utf8(text))))}`;
}
/**
 * Checks a webhook's signature and age, and returns its changes. `secrets` is the text of the webhook's secret file.
 * `body` must be the raw body, not parsed JSON. `gap` means that changes were missed.
 */
export async function verifyWebhook(secrets, headers, body) {
    if ([secrets, headers, body].some(isPromise))
        throw new TypeError("verifyWebhook got a promise: add await");
    const text = decode(body);
    if (text === undefined) {
        const how = 'use express.raw({type: "*/*"}) before any JSON middleware, or await request.text()';
        throw new TypeError(`verifyWebhook needs the raw body as a string or bytes, because that is what is signed: ${how}`);
    }
    if (!headers || typeof headers !== "object")
        throw new TypeError("verifyWebhook needs the request's headers");
    const all = new Headers([...(Symbol.iterator in headers ? headers : Object.entries(headers))]
        .filter(([name]) => /^webhook-/i.test(name))
        .map(([name, value]) => [name, String(value)]));
    const sent = all.get("webhook-timestamp");
    if (!(Math.abs(Date.now() / 1000 - Number(sent)) <= tolerance)) {
        throw new LikeError(401, "unauthorized", "the webhook's timestamp is missing, or more than 5 minutes from now");
    }
    const signed = utf8(`${all.get("webhook-id")}.${sent}.${text}`);
    for (const secret of (decode(secrets) ?? "").trim().split(/\s+/)) {
        const key = /^(?:whsec_)?([A-Za-z\d+/]{32,86}=*)$/.exec(secret)?.[1];
        if (!key)
            throw new TypeError("the webhook's secret must be whsec_ and 24 to 64 bytes in base64");
        for (const [, signature = ""] of (all.get("webhook-signature") ?? "").matchAll(/v1,([A-Za-z\d+/]{43}=)/g)) {
            if (await crypto.subtle.verify("HMAC", await hmacKey(fromBase64(key)), fromBase64(signature), signed)) {
                return JSON.parse(text).data;
            }
        }
    }
    throw new LikeError(401, "unauthorized", "the webhook is not signed with this secret");
}
