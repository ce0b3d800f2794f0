// Tokens and webhook signatures. They use Web Crypto, so the package imports nothing from Node.js.
import { type Change, LikeError } from "./protocol.js";

/** How far a webhook's timestamp may be from now, in seconds. */
const tolerance = 300;

const utf8 = (text: string) => new TextEncoder().encode(text);
const fromBase64 = (text: string) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
const base64url = (bytes: Uint8Array) =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
const hmacKey = (secret: Uint8Array) =>
  crypto.subtle.importKey("raw", new Uint8Array(secret), { name: "HMAC", hash: "SHA-256" }, false, ["sign", "verify"]);

export async function signJwt(secret: Uint8Array, claims: object): Promise<string> {
  const text = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => base64url(utf8(JSON.stringify(part)))).join(".");
  return `${text}.${base64url(new Uint8Array(await crypto.subtle.sign("HMAC", await hmacKey(secret), utf8(text))))}`;
}

/**
 * Checks a webhook's signature and age, and returns its changes. `secrets` is the text of the webhook's secret file.
 * `body` must be the raw body, not parsed JSON. `gap` means that changes were missed.
 */
export async function verifyWebhook(
  secrets: string,
  headers: Headers | Record<string, string | string[] | undefined>,
  body: string | Uint8Array,
): Promise<{ changes: Change[]; gap: boolean }> {
  const all = new Headers(
    [...(Symbol.iterator in headers ? headers : Object.entries(headers))]
      .filter(([name]) => /^webhook-/i.test(name))
      .map(([name, value]): [string, string] => [name, String(value)]),
  );
  const sent = all.get("webhook-timestamp");
  if (!(Math.abs(Date.now() / 1000 - Number(sent)) <= tolerance)) {
    throw new LikeError(401, "unauthorized", "the webhook's timestamp is missing, or more than 5 minutes from now");
  }
  const text = typeof body === "string" ? body : new TextDecoder().decode(body);
  const signed = utf8(`${all.get("webhook-id")}.${sent}.${text}`);
  for (const secret of secrets.trim().split(/\s+/)) {
    const key = /^(?:whsec_)?([A-Za-z\d+/]{32,86}=*)$/.exec(secret)?.[1];
    if (!key) throw new TypeError("the webhook's secret must be whsec_ and 24 to 64 bytes in base64");
    for (const [, signature = ""] of (all.get("webhook-signature") ?? "").matchAll(/v1,([A-Za-z\d+/]{43}=)/g)) {
      if (await crypto.subtle.verify("HMAC", await hmacKey(fromBase64(key)), fromBase64(signature), signed)) {
        return JSON.parse(text).data;
      }
    }
  }
  throw new LikeError(401, "unauthorized", "the webhook is not signed with this secret");
}
