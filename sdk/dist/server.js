// The entry point likectl/server: the client for your backend. It acts for any user, so never ship it to a browser.
import { checkOptions, historyParameters, invalid, isPromise, itemOf, listOf, parametersOf, query, textOf, topParameters, userOf, wire, wrong, } from "./check.js";
import { asError, backoff, fold, headersWith, keyOf, LikeError, mineUnknownError, preferLenient, } from "./protocol.js";
import { request } from "./request.js";
import { secretOf, signJwt } from "./signing.js";
import { resolveToken } from "./token.js";
import { minVersion, reactionsIncluding, readIncluding, tokensIn, Versions } from "./versions.js";
import { failedWith, sendViews, viewsQuery } from "./viewbatch.js";
import { pageWithin } from "./within.js";
export { verifyWebhook } from "./signing.js";
export { LikeError };
const environment = () => globalThis.process?.env;
function unknownMine() {
    const { code, message } = mineUnknownError();
    return { mineUnknown: true, error: { error: code, detail: message } };
}
/**
 * Calls likectl for any user. Failed calls throw a LikeError, and are not retried. `reactions` and `likers` include this
 * object's own likes and unlikes at every tier, so share one.
 */
export class Likes {
    #options;
    #versions = new Versions();
    constructor(options) {
        const url = /^https?:\/\//i.test(String(options?.url).trim()) && new URL(options.url).href.replace(/\/$/, "");
        if (!url)
            throw new TypeError('new Likes needs the option url, such as {url: "http://127.0.0.1:8080"}');
        checkOptions("Likes", options, ["url", "secret", "token", "issuer", "audience"]);
        const secret = options.secret || (options.token ? undefined : environment()?.LIKECTL_SECRET);
        if (!secret && !options.token) {
            throw new TypeError("new Likes needs the option secret or token, or the environment variable LIKECTL_SECRET");
        }
        const name = options.secret ? "the option secret" : "LIKECTL_SECRET";
        this.#options = { ...options, url, secret: secret ? secretOf(secret, name) : undefined };
    }
    /** Returns a token for a user's browser or app. */
    async signToken(user, seconds = 900) {
        if (!Number.isFinite(Number(seconds ?? Number.NaN)))
            throw invalid("seconds must be a number, such as 900");
        return this.#sign(userOf(user), "user", Number(seconds));
    }
    like(user, item, counter = "likes") {
        return this.#set("POST", user, item, counter);
    }
    unlike(user, item, counter = "likes") {
        return this.#set("DELETE", user, item, counter);
    }
    /** Counts a view. It is not safe to repeat. */
    async view(viewer, item) {
        try {
            return await this.#as(viewer, "POST", "view", wire(item));
        }
        catch (error) {
            if (viewer || !(error instanceof LikeError && error.status === 429))
                throw error;
        }
        // Views without a token are limited by address, and all visitors share this backend's. So the service counts the
        // view, once a read without a token has shown what the visitor may see.
        const [seen] = await this.reactions(undefined, [item], ["views"]);
        if (seen?.error)
            throw new LikeError(seen.error.error === "not_found" ? 404 : 503, seen.error.error, seen.error.detail);
        const written = await this.#call("POST", "view", wire(item));
        return seen?.hidden ? { hidden: true } : written;
    }
    /**
     * Counts a view of each of up to 100 items in one request, and returns their outcomes in order. With `eventId` it is
     * safe to repeat.
     */
    async views(viewer, items, options = {}) {
        const fields = viewsQuery(items, options);
        const post = (route, body) => this.#as(viewer, "POST", route, body);
        const outcomes = await sendViews(fields, post).catch((error) => {
            if (viewer || !(error instanceof LikeError && error.status === 429))
                throw error;
            return items.map(() => failedWith(error));
        });
        const viewed = items.map((item, i) => ({ item, ...outcomes[i] }));
        const limited = viewed.filter(({ error }) => error?.error === "rate_limited");
        if (!viewer && limited.length > 0)
            await this.#countBeyondLimit(limited, fields);
        return viewed;
    }
    /** Does for a batch what `view` does beyond the address's limit, and updates the outcomes. */
    async #countBeyondLimit(limited, fields) {
        const items = limited.map(({ item }) => item);
        const page = await this.reactions(undefined, items, [fields.counter]).catch(() => []);
        const visible = page.filter(({ error }) => !error);
        const query = { ...fields, items: visible.map(({ item }) => wire(item)) };
        const post = (route, body) => this.#call("POST", route, body);
        const counted = await sendViews(query, post).catch((error) => visible.map(() => failedWith(asError(error))));
        for (const [i, viewed] of limited.entries()) {
            const seen = page[i];
            if (!seen)
                return; // the items keep their refusal
            const outcome = seen.error ? { error: seen.error } : counted[visible.indexOf(seen)];
            delete viewed.error;
            Object.assign(viewed, seen.hidden && !outcome?.error ? { hidden: true } : outcome);
        }
    }
    /** Returns the counts of up to 500 items and the viewer's own reactions, in the items' order. */
    async reactions(viewer, items, counters, options = {}) {
        checkOptions("reactions", options, ["lenient", "within"]);
        if (options.within !== undefined) {
            return pageWithin(options.within, items, () => this.reactions(viewer, items, counters, { lenient: true }));
        }
        const fields = query(items, counters);
        if (items.length === 0)
            return [];
        const all = listOf(items, "items", itemOf);
        const recent = this.#versions.forRead(viewer ? userOf(viewer, "viewer") : undefined, all);
        const answer = await reactionsIncluding(recent, all, (some, tokens) => this.#as(viewer, "POST", "reactions", query(some, counters), {
            ...preferLenient,
            ...minVersion(tokens),
        }));
        const spell = (name) => fields.counter_types?.find((asked) => fold(asked) === fold(name)) ?? name;
        const page = items.map((item) => {
            const key = keyOf(itemOf(item));
            const { hidden, ...counts } = answer.counts[key] ?? {};
            return {
                item,
                counts: Object.fromEntries(Object.entries(counts).map(([name, n]) => [spell(name), Number(n)])),
                mine: answer.mine?.[key]?.map(spell) ?? [],
                hidden: hidden === true,
                ...(answer.locked?.includes(key) && { locked: true }),
                error: answer.errors?.[key],
                ...(answer.mine_unknown?.includes(key) && unknownMine()),
            };
        });
        // Callers rely on a call to fail if all its items do, and would take an empty `mine` for "not liked".
        const allFailed = page.every(({ error }) => error) && page.some(({ mineUnknown }) => mineUnknown);
        if (allFailed && !options.lenient)
            throw mineUnknownError();
        return page;
    }
    /** Lists the likers whom a signed-in viewer may see. It throws `hidden` if the list is closed to them. */
    async *likers(viewer, item, options = {}) {
        yield* this.#likers(item, options, userOf(viewer, "viewer"));
    }
    /** Lists an item's likers, also of a private item or a closed list. */
    allLikers(item, options = {}) {
        return this.#likers(item, options);
    }
    async top(viewer, type, options = {}) {
        return (await this.#as(viewer, "GET", "top", topParameters(type, options))).items;
    }
    async history(viewer, item, options = {}) {
        return (await this.#as(viewer, "GET", "history", historyParameters(item, options))).days;
    }
    /**
     * Follows the change feed from a cursor, from "now", or from its start. Store `next_cursor` after each page, also an
     * empty one. It retries during an outage, and ends within a few seconds of `signal`.
     */
    async *changes(cursor, options = {}) {
        const filters = ["counters", "causes", "counter", "cause", "limit"];
        const { counters, causes, ...rest } = parametersOf("changes", options, filters, ["signal", "onRetry"]);
        const { signal, onRetry = console.warn } = options;
        const only = { counter: counters, cause: causes, ...rest };
        if (cursor)
            cursor = textOf(cursor, "cursor");
        for (let failures = 0; !signal?.aborted;) {
            try {
                const page = await this.#call("GET", "changes", { ...only, cursor, wait: cursor === "now" ? 0 : 4 });
                if (page.next_cursor !== cursor)
                    yield page;
                [cursor, failures] = [page.next_cursor, 0];
            }
            catch (error) {
                if (!(error instanceof LikeError && (error.temporary || error.status === 429)))
                    throw error;
                onRetry(error);
                await new Promise((resolve) => setTimeout(resolve, backoff(Math.min(++failures, 4))));
            }
        }
    }
    /** An unknown setting is an error: ignoring a misspelled `visibility` would leave the item public. */
    async setItem(item, settings) {
        if (!settings || typeof settings !== "object" || isPromise(settings))
            throw wrong("settings", "an object", settings);
        const { owner_id, owner = owner_id, locked, ...rest } = settings;
        if (locked !== undefined && typeof locked !== "boolean")
            throw wrong("locked", "true or false", locked);
        const fields = { owner_id: owner ? userOf(owner, "owner") : owner, locked };
        if (owner_id && userOf(owner_id, "owner_id") !== fields.owner_id)
            throw invalid("owner and owner_id differ");
        for (const [name, value] of Object.entries(rest)) {
            if (value === undefined || name === "item_type" || name === "item_id")
                continue;
            if (!["visibility", "state", "counts", "topic"].includes(name)) {
                throw invalid(`setItem has no setting ${name}; it has owner, visibility, state, counts, topic and locked`);
            }
            fields[name] = value && textOf(value, name);
        }
        await this.#call("PUT", "items", { ...fields, ...wire(item) });
    }
    async deleteItem(item) {
        await this.#call("DELETE", "items", wire(item));
    }
    async block(blocker, blocked) {
        await this.#call("PUT", "blocks", {
            blocker_id: userOf(blocker, "blocker"),
            blocked_id: userOf(blocked, "blocked"),
        });
    }
    async unblock(blocker, blocked) {
        await this.#call("DELETE", "blocks", {
            blocker_id: userOf(blocker, "blocker"),
            blocked_id: userOf(blocked, "blocked"),
        });
    }
    async follow(follower, followee) {
        await this.#call("PUT", "follows", {
            follower_id: userOf(follower, "follower"),
            followee_id: userOf(followee, "followee"),
        });
    }
    async unfollow(follower, followee) {
        await this.#call("DELETE", "follows", {
            follower_id: userOf(follower, "follower"),
            followee_id: userOf(followee, "followee"),
        });
    }
    /** Erases a user for good, waits until that is done, and returns the signed receipt. It needs erase.api. */
    async erase(user) {
        for (let polls = 0;; polls++) {
            const { receipt } = await this.#call("DELETE", `users/${encodeURIComponent(userOf(user))}`, {});
            if (receipt)
                return receipt;
            await new Promise((resolve) => setTimeout(resolve, backoff(Math.min(polls, 2))));
        }
    }
    async #set(method, user, item, counter) {
        const liker = userOf(user);
        const liked = itemOf(item);
        const fields = { user_id: liker, ...wire(liked), counter: textOf(counter, "counter") };
        const [written, headers] = await this.#sendAsService(method, "like", fields);
        if (written.status === "accepted")
            this.#versions.addAccepted(liker, liked, tokensIn(headers));
        else
            this.#versions.add(liker, liked, tokensIn(headers));
        return written;
    }
    async *#likers(item, options, viewer) {
        const known = parametersOf("likers", options, ["counter", "order", "limit", "user_id"]);
        const fields = { ...known, ...wire(item), user_id: viewer ?? known.user_id };
        let cursor;
        do {
            const page = await readIncluding(this.#versions.forRead(fields.user_id, [itemOf(item)]), (tokens) => this.#call("GET", "likers", { ...fields, cursor }, minVersion(tokens)));
            if (page.hidden)
                throw new LikeError(403, "hidden", "the likers of this item are hidden");
            yield* page.likers;
            cursor = page.next_cursor;
        } while (cursor);
    }
    #sign(sub, scope, seconds) {
        const { secret, issuer = "likectl", audience = "likectl" } = this.#options;
        if (!secret)
            throw new TypeError("signToken needs the option secret; a service token cannot sign");
        return signJwt(secret, { iss: issuer, aud: audience, sub, scope, exp: Math.floor(Date.now() / 1000 + seconds) });
    }
    /** Requests for a signed-out visitor carry no token, because a service sees private items. */
    async #as(viewer, method, route, fields, more = {}) {
        if (viewer)
            return this.#call(method, route, { ...fields, user_id: userOf(viewer, "viewer") }, more);
        const [answer] = await this.#send(method, route, fields, headersWith(undefined, more));
        return answer;
    }
    async #call(method, route, fields, more = {}) {
        const [answer] = await this.#sendAsService(method, route, fields, more);
        return answer;
    }
    async #sendAsService(method, route, fields, more = {}) {
        const token = this.#options.token || (() => this.#sign("1", "service", 900));
        try {
            return await this.#send(method, route, fields, headersWith(await resolveToken(token), more));
        }
        catch (error) {
            if (error instanceof LikeError && error.code.startsWith("token_"))
                error.message = this.#explainRefusal(error);
            throw error;
        }
    }
    #explainRefusal({ code, message }) {
        const server = `the server at ${this.#options.url}`;
        if (this.#options.token)
            return `${message}; the option token must be a service token of ${server}`;
        const wrongTime = code === "token_expired" || /\bexp\b/.test(message);
        if (!wrongTime)
            return `${message}; the secret must be that of ${server}`;
        const now = new Date(Date.now()).toISOString();
        return `${server} refuses a new token, because its clock differs from this process's, which says ${now}; correct the clock, or in a test use the real time for this call`;
    }
    #send(method, route, fields, headers) {
        return request(method, `${this.#options.url}/v1/${route}`, fields, { headers });
    }
}
