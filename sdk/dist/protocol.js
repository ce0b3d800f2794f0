export class LikeError extends Error {
    status;
    code;
    retryAfter;
    /** Whether a write has failed in such a way that it may have been applied. */
    uncertain = false;
    constructor(
    /** The HTTP status, or 0 without a response. */
    status, code, detail, 
    /** Seconds until a retry can help. */
    retryAfter) {
        super(detail);
        this.status = status;
        this.code = code;
        this.retryAfter = retryAfter;
        this.name = "LikeError";
    }
    /** Whether repeating the request may help. Repeat a like or an unlike only if the user has not clicked since. */
    get temporary() {
        return (this.status === 0 && this.code !== "aborted") || this.status >= 500;
    }
}
export const abortError = ({ reason }) => Object.assign(new LikeError(0, "aborted", `the call's signal has ended it (${reason})`), { cause: reason });
export const mineUnknownError = () => new LikeError(503, "unavailable", "the viewer's own reactions are unknown during an outage; ask again later");
/** Asks for an item's counts even if the viewer's own reactions are unknown. */
export const preferLenient = { Prefer: "handling=lenient" };
export const keyOf = (item) => `${item.type}:${item.id}`;
/** Returns the spelling by which counters are compared: in lower case, and without an emoji's variation selector. */
export const fold = (counter) => counter.toLowerCase().replaceAll("\ufe0f", "");
export const foldKeys = (byCounter) => Object.fromEntries(Object.entries(byCounter).map(([counter, value]) => [fold(counter), value]));
/** The most items in one request or stream. */
export const maxItems = 500;
/** The most likers of an item in a feed. */
export const maxLikers = 3;
/** The most views in one request. */
export const maxViews = 100;
/** Returns a random pause that doubles with each failure, up to 30 seconds. */
export const backoff = (failures) => Math.min(250 * 2 ** failures, 30_000) * (0.5 + Math.random() / 2);
/** Turns whatever a request threw into a LikeError. Only the page's token function throws anything else. */
export const asError = (cause) => cause instanceof LikeError ? cause : new LikeError(0, "token", String(cause));
export function headersWith(token, more = {}) {
    const headers = new Headers({ "Content-Type": "application/json", ...more });
    if (token)
        headers.set("Authorization", `Bearer ${token}`);
    return headers;
}
