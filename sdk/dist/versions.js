// The version tokens with which a client reads its own likes.
import { keyOf, LikeError } from "./protocol.js";
/** How many tokens the API takes in one request. */
const maxSent = 16;
const maxKept = 10_000;
/**
 * How many reads in each period may carry other users' tokens. A token can cost the server a database read, so every
 * visitor of a viral item would otherwise bypass the caches.
 */
const maxSharedReads = 1000;
const period = 10_000;
/** Names one user's writes to an item. No user stands for all users, and no item for all items. */
const listOf = (user, item) => JSON.stringify([user, item?.type, item?.id]);
/** The tokens of a client's recent likes and unlikes. */
export class Versions {
    keepFor;
    /** This list and those of `#lists` have the oldest token first. */
    #all = [];
    #lists = new Map();
    #added = 0;
    #sharedReads = 0;
    #sharedSince = 0;
    /** The default is enough for counts, which are at most 3 s old without a token. */
    constructor(keepFor = period) {
        this.keepFor = keepFor;
    }
    add(user, item, tokens) {
        this.#keep(tokens, [listOf(user, item), listOf(user), listOf(undefined, item)]);
    }
    /** Keeps the tokens of a 202 for its user alone. Other viewers' reads would wait in vain while the outage lasts. */
    addAccepted(user, item, tokens) {
        this.#keep(tokens, [listOf(user, item), listOf(user)]);
    }
    #keep(tokens, lists) {
        for (const token of tokens) {
            this.#added++;
            const version = { token, number: this.#added, at: Date.now(), lists };
            this.#all.push(version);
            for (const key of lists) {
                if (!this.#lists.has(key))
                    this.#lists.set(key, []);
                this.#lists.get(key)?.push(version);
            }
        }
        this.#forgetOld();
    }
    /** Returns the tokens for a request about some items: the viewer's own first, and then the newest of other users. */
    forRead(viewer, items) {
        this.#forgetOld();
        if (this.#all.length === 0)
            return [];
        if (Math.abs(Date.now() - this.#sharedSince) >= period) {
            this.#sharedSince = Date.now();
            this.#sharedReads = 0;
        }
        const own = viewer ? this.#newest(viewer, items) : [];
        if (this.#sharedReads >= maxSharedReads)
            return own;
        const tokens = [...new Set([...own, ...this.#newest(undefined, items)])].slice(0, maxSent);
        if (tokens.length > own.length)
            this.#sharedReads++;
        return tokens;
    }
    /** Returns the tokens of a user's newest writes to any item. */
    forUser(user) {
        this.#forgetOld();
        return this.#newest(user, [undefined]);
    }
    #newest(user, items) {
        const found = items.flatMap((item) => this.#lists.get(listOf(user, item))?.slice(-maxSent) ?? []);
        found.sort((a, b) => b.number - a.number);
        return [...new Set(found.map(({ token }) => token))].slice(0, maxSent);
    }
    #forgetOld() {
        for (let oldest = this.#all[0]; oldest; oldest = this.#all[0]) {
            if (this.#all.length <= maxKept && Date.now() - oldest.at < this.keepFor)
                return;
            this.#all.shift();
            for (const key of oldest.lists) {
                const list = this.#lists.get(key) ?? [];
                list.shift();
                if (list.length === 0)
                    this.#lists.delete(key);
            }
        }
    }
}
/** Returns the tokens in the response to a write. The write's own comes last. */
export const tokensIn = (headers) => `${headers.get("Like-Cleared-Versions") ?? ""},${headers.get("Like-Version") ?? ""}`.match(/[^\s,]+/g) ?? [];
export const minVersion = (tokens) => tokens.length > 0 ? { "Like-Min-Version": tokens.join(", ") } : {};
/** Tokens cause a 400 once the server's secret has changed. */
const mayBeDueToTokens = (error) => error instanceof LikeError && (error.status === 400 || error.status === 431 || error.status >= 500);
/** Reads with the tokens, and again without them if they may have made the read fail. */
export async function readIncluding(tokens, read) {
    try {
        return await read(tokens);
    }
    catch (error) {
        if (tokens.length === 0 || !mayBeDueToTokens(error))
            throw error;
        return read([]);
    }
}
/**
 * Is like `readIncluding`, but also reads single items again. That includes items that had no token, because any token
 * makes the server bypass its cache of unknown text ids.
 */
export function reactionsIncluding(tokens, items, read) {
    return readIncluding(tokens, async (sent) => {
        const first = await read(items, sent);
        if (sent.length === 0)
            return first;
        const failed = new Set(items.map(keyOf).filter((key) => isUnavailable(first, key)));
        const again = items.filter((item) => failed.has(keyOf(item)) || first.likers_unknown?.includes(keyOf(item)));
        if (again.length === 0)
            return first;
        const second = await read(again, []).catch(() => undefined); // the items then keep their errors
        return second ? replaced(first, failed, second) : first;
    });
}
function isUnavailable({ errors, mine_unknown }, key) {
    const code = errors?.[key]?.error;
    return code ? code !== "not_found" && code !== "invalid" : Boolean(mine_unknown?.includes(key));
}
/**
 * Returns the first response, with the given items and the unknown likers from the second. An item that lacked only its
 * likers keeps its first counts, which include the client's writes.
 */
function replaced(first, keys, second) {
    const record = (old = {}, newer = {}) => Object.fromEntries([
        ...Object.entries(old).filter(([key]) => !keys.has(key)),
        ...Object.entries(newer).filter(([key]) => keys.has(key)),
    ]);
    const list = (old = [], newer = []) => [
        ...old.filter((key) => !keys.has(key)),
        ...newer.filter((key) => keys.has(key)),
    ];
    const all = { ...first, counts: record(first.counts, second.counts) };
    if (first.mine)
        all.mine = record(first.mine, second.mine);
    all.errors = record(first.errors, second.errors);
    all.mine_unknown = list(first.mine_unknown, second.mine_unknown);
    all.locked = list(first.locked, second.locked);
    if (first.likers || second.likers)
        all.likers = { ...record(first.likers), ...second.likers };
    all.likers_unknown = list(first.likers_unknown, second.likers_unknown).filter((key) => !all.likers?.[key]);
    for (const name of ["errors", "mine_unknown", "locked", "likers_unknown"]) {
        if (Object.keys(all[name] ?? {}).length === 0)
            delete all[name]; // as the server does
    }
    return all;
}
