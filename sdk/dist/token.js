import { wrong } from "./check.js";
import { session } from "./lifecycle.js";
import { fetchUncached, withTimeout } from "./runtime.js";
/** How long a token is reused. Its own expiry is not read, because the visitor's clock may be wrong. */
const reuse = 60_000;
let clicks = 0;
/** Ends the reuse of fetched tokens. No event tells of a sign-in in another window, so each click asks again. */
export function expireTokens() {
    clicks++;
}
export async function resolveToken(token) {
    const text = await (typeof token === "function" ? token() : token);
    if (text && typeof text !== "string")
        throw new TypeError(wrong("token", "a string", text).message);
    return text || undefined;
}
/** Returns a name for a token's user that outlasts the token. It is undefined if the token does not tell. */
export function userOf(token) {
    try {
        const payload = token?.split(".")[1] ?? "";
        const { iss, sub } = JSON.parse(atob(payload.replaceAll("-", "+").replaceAll("_", "/")));
        return JSON.stringify([iss, sub]);
    }
    catch {
        return undefined;
    }
}
/** Returns undefined for a visitor who is signed out: the route refuses them, or redirects them to a login page. */
async function fetchToken(url, signal) {
    const get = (redirect) => fetchUncached(url, { redirect, signal });
    // A redirect may also lead to the token. Following one to a login page on another origin fails.
    const response = await get("follow").catch((cause) => cause instanceof TypeError ? get("manual") : Promise.reject(cause));
    if (response.type === "opaqueredirect" || response.status === 401 || response.status === 403)
        return undefined;
    if (!response.ok)
        throw new Error(`tokenUrl ${url} answered ${response.status}`);
    const text = (await response.text()).trim();
    if (response.redirected)
        return /^[\w-]+\.[\w-]+\.[\w-]+$/.test(text) ? text : undefined;
    if (!/^[\w.~+/=-]*$/.test(text))
        throw new Error(`tokenUrl ${url} must return the token alone, as text`);
    return text || undefined;
}
/** Returns a function that gets the visitor's token from a route of your backend, and reuses it for reads and views. */
export function tokenFrom(url) {
    let token;
    let fetched = 0;
    let fetchedIn = 0;
    return () => {
        const turn = session + clicks;
        if (fetchedIn !== turn || Math.abs(Date.now() - fetched) >= reuse) {
            token = withTimeout((signal) => fetchToken(url, signal));
            fetched = Date.now();
            fetchedIn = turn;
            token.catch(() => {
                fetched = 0;
            });
        }
        return token;
    };
}
