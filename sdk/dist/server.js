// The entry point likectl/server: the client for your backend. It acts for any user, so never ship it to a browser.
import { checkOptions, followedParameters, historyParameters, invalid, itemOf, likersOf, listOf, parametersOf, query, shareFields, textOf, topParameters, userOf, wire, } from "./check.js";
import { Connection } from "./connection.js";
import { pageOf } from "./feed.js";
import { likedList, likedParameters, likersList, likersParameters, } from "./lists.js";
import { blockFields, blockOps, followFields, followOps, itemFields, itemOps, likeFields, likeOps, } from "./operations.js";
import { asError, backoff, LikeError, preferLenient, } from "./protocol.js";
import { pause, signalOf, splitSignal } from "./signal.js";
import { minVersion, reactionsIncluding, tokensIn, Versions } from "./versions.js";
import { failedWith, outcomeOf, sendViews, viewsQuery } from "./viewbatch.js";
import { pageWithin } from "./within.js";
export { verifyWebhook } from "./signing.js";
export { LikeError };
const userRoute = (user) => `users/${encodeURIComponent(userOf(user))}`;
/**
 * Calls likectl for any user. Failed calls throw a LikeError, and are not retried. `reactions` and the lists include this
 * object's own calls of `like` and `unlike` at every tier, so share one. The option `signal` ends a call.
 */
export class Likes {
    #api;
    #versions = new Versions();
    constructor(options) {
        this.#api = new Connection(options);
    }
    /** Returns a token for a user's browser or app. */
    async signToken(user, seconds = 900) {
        if (!Number.isFinite(Number(seconds ?? Number.NaN)))
            throw invalid("seconds must be a number, such as 900");
        return this.#api.sign(userOf(user), "user", Number(seconds));
    }
    async like(user, item, counter = "likes", options) {
        return this.#set("POST", user, item, counter, signalOf("like", options));
    }
    async unlike(user, item, counter = "likes", options) {
        return this.#set("DELETE", user, item, counter, signalOf("unlike", options));
    }
    /** Counts a view. It is not safe to repeat. */
    async view(viewer, item, options) {
        const signal = signalOf("view", options);
        try {
            return await this.#api.as(viewer, "POST", "view", wire(item), { signal });
        }
        catch (error) {
            if (viewer || !(error instanceof LikeError && error.status === 429))
                throw error;
        }
        // Views without a token are limited by address, and all visitors share this backend's. So the service counts the
        // view, once a read without a token has shown what the visitor may see.
        const [seen] = await this.reactions(undefined, [item], ["views"], { signal });
        if (seen?.error)
            throw new LikeError(seen.error.error === "not_found" ? 404 : 503, seen.error.error, seen.error.detail);
        const written = await this.#api.call("POST", "view", wire(item), { signal });
        return seen?.hidden ? { hidden: true } : written;
    }
    /**
     * Counts a view of each of up to 100 items in one request, and returns their outcomes in order. With `eventId` it is
     * safe to repeat.
     */
    async views(viewer, items, options = {}) {
        const [signal, rest] = splitSignal(options);
        const fields = viewsQuery(items, rest);
        const post = (route, body) => this.#api.as(viewer, "POST", route, body, { signal });
        const outcomes = await sendViews(fields, post).catch((error) => {
            if (viewer || !(error instanceof LikeError && error.status === 429))
                throw error;
            return items.map(() => failedWith(error));
        });
        const viewed = items.map((item, i) => ({ item, ...outcomes[i] }));
        const limited = viewed.filter(({ error }) => error?.error === "rate_limited");
        if (!viewer && limited.length > 0)
            await this.#countBeyondLimit(limited, fields, signal);
        return viewed;
    }
    /** Does for a batch what `view` does beyond the address's limit, and updates the outcomes. */
    async #countBeyondLimit(limited, fields, signal) {
        const items = limited.map(({ item }) => item);
        const page = await this.reactions(undefined, items, [fields.counter], { signal }).catch(() => []);
        const visible = page.filter(({ error }) => !error);
        const query = { ...fields, items: visible.map(({ item }) => wire(item)) };
        const post = (route, body) => this.#api.call("POST", route, body, { signal });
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
    /** Counts a user's share of an item. With `eventId` it is safe to repeat. */
    async share(user, item, options = {}) {
        const [signal, rest] = splitSignal(options);
        return this.#api.call("POST", "share", { ...shareFields(item, rest), user_id: userOf(user) }, { signal });
    }
    /** Returns the counts of up to 500 items and the viewer's own reactions, in the items' order. */
    async reactions(viewer, items, counters, options = {}) {
        checkOptions("reactions", options, ["lenient", "within", "likers", "signal"]);
        const [signal] = splitSignal(options);
        const likers = likersOf(options.likers);
        if (options.within !== undefined) {
            const read = () => this.reactions(viewer, items, counters, { lenient: true, likers, signal });
            return pageWithin(options.within, items, read);
        }
        const fields = query(items, counters);
        if (items.length === 0)
            return [];
        const all = listOf(items, "items", itemOf);
        const recent = this.#versions.forRead(viewer ? userOf(viewer, "viewer") : undefined, all);
        const answer = await reactionsIncluding(recent, all, (some, tokens) => this.#api.as(viewer, "POST", "reactions", query(some, counters, likers), {
            headers: { ...preferLenient, ...minVersion(tokens) },
            signal,
        }));
        return pageOf(answer, items, fields.counter_types, options.lenient);
    }
    /** Lists the likers whom a signed-in viewer may see. It throws `hidden` if the list is closed to them. */
    async *likers(viewer, item, options = {}) {
        yield* this.#likers(item, options, userOf(viewer, "viewer")).entries();
    }
    /** Returns one page of `likers`, with the cursor of the next. */
    async likersPage(viewer, item, options = {}) {
        return this.#likers(item, options, userOf(viewer, "viewer")).page();
    }
    /** Lists an item's likers, also of a private item or a closed list. */
    async *allLikers(item, options = {}) {
        yield* this.#likers(item, options).entries();
    }
    /** Returns, for each of up to 50 items, up to three likers whom the viewer follows. */
    async followedLikers(viewer, type, ids, counter = "likes", options) {
        const signal = signalOf("followedLikers", options);
        const fields = followedParameters(type, ids, counter);
        if (!viewer || ids.length === 0)
            return { likers: {}, partial: false };
        return this.#api.as(viewer, "GET", "followed_likers", fields, { signal });
    }
    /**
     * Lists the items that a user likes, including the private ones that they may see. Before you show the list to
     * another viewer, drop the items that `reactions` does not find for them.
     */
    async *liked(user, options = {}) {
        yield* this.#liked(user, options).entries();
    }
    /** Returns one page of `liked`, with the cursor of the next. */
    async likedPage(user, options = {}) {
        return this.#liked(user, options).page();
    }
    /** Returns how many reactions a user has given and received. From tier 3 on, they can lack the latest writes. */
    async totals(user, options) {
        return this.#api.call("GET", `${userRoute(user)}/totals`, {}, { signal: signalOf("totals", options) });
    }
    async top(viewer, type, options = {}) {
        const [signal, rest] = splitSignal(options);
        return (await this.#api.as(viewer, "GET", "top", topParameters(type, rest), { signal })).items;
    }
    async history(viewer, item, options = {}) {
        const [signal, rest] = splitSignal(options);
        return (await this.#api.as(viewer, "GET", "history", historyParameters(item, rest), { signal })).days;
    }
    /**
     * Follows the change feed from a cursor, from "now", or from its start. Store `next_cursor` after each page, also an
     * empty one. It retries during an outage, and `signal` ends it without an error.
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
                const fields = { ...only, cursor, wait: cursor === "now" ? 0 : 4 };
                const page = await this.#api.call("GET", "changes", fields, { signal });
                if (page.next_cursor !== cursor)
                    yield page;
                [cursor, failures] = [page.next_cursor, 0];
            }
            catch (error) {
                if (signal?.aborted)
                    return;
                if (!(error instanceof LikeError && (error.temporary || error.status === 429)))
                    throw error;
                onRetry(error);
                await pause(backoff(Math.min(++failures, 4)), signal);
            }
        }
    }
    async setItem(item, settings, options) {
        await this.#api.call("PUT", "items", itemFields(item, settings), { signal: signalOf("setItem", options) });
    }
    async deleteItem(item, options) {
        await this.#api.call("DELETE", "items", wire(item), { signal: signalOf("deleteItem", options) });
    }
    async block(blocker, blocked, options) {
        await this.#api.call("PUT", "blocks", blockFields(blocker, blocked), { signal: signalOf("block", options) });
    }
    async unblock(blocker, blocked, options) {
        await this.#api.call("DELETE", "blocks", blockFields(blocker, blocked), { signal: signalOf("unblock", options) });
    }
    async follow(follower, followee, options) {
        await this.#api.call("PUT", "follows", followFields(follower, followee), { signal: signalOf("follow", options) });
    }
    async unfollow(follower, followee, options) {
        await this.#api.call("DELETE", "follows", followFields(follower, followee), {
            signal: signalOf("unfollow", options),
        });
    }
    /**
     * Adds or removes up to 1000 reactions in one request, and returns their outcomes in order. Each can fail alone, but a
     * malformed one fails the call. From tier 2 on, a read may lack them for a few seconds.
     */
    async setLikes(ops, options) {
        const signal = signalOf("setLikes", options);
        const entries = likeOps(ops);
        if (entries.length === 0)
            return [];
        const { results } = await this.#api.call("POST", "likes:batch", { ops: entries }, { signal });
        return results.map((result) => (result.error ? outcomeOf(result) : result));
    }
    /** Changes the settings of up to 1000 items in one request. */
    async setItems(ops, options) {
        return this.#store("items:batch", itemOps(ops), signalOf("setItems", options));
    }
    /** Adds or removes up to 1000 blocks in one request. */
    async setBlocks(ops, options) {
        return this.#store("blocks:batch", blockOps(ops), signalOf("setBlocks", options));
    }
    /** Adds or removes up to 1000 follows in one request. */
    async setFollows(ops, options) {
        return this.#store("follows:batch", followOps(ops), signalOf("setFollows", options));
    }
    /** Erases a user for good, waits until that is done, and returns the signed receipt. It needs erase.api. */
    async erase(user, options) {
        const signal = signalOf("erase", options);
        for (let polls = 0;; polls++) {
            const { receipt } = await this.#api.call("DELETE", userRoute(user), {}, { signal });
            if (receipt)
                return receipt;
            await pause(backoff(Math.min(polls, 2)), signal);
        }
    }
    async #set(method, user, item, counter, signal) {
        const fields = likeFields(user, item, counter);
        const liker = fields.user_id;
        const liked = itemOf(fields);
        const [written, headers] = await this.#api.sendAsService(method, "like", fields, {
            signal,
        });
        if (written.status === "accepted")
            this.#versions.addAccepted(liker, liked, tokensIn(headers));
        else
            this.#versions.add(liker, liked, tokensIn(headers));
        return written;
    }
    async #store(route, ops, signal) {
        if (ops.length === 0)
            return { changed: 0, erased: [] };
        return this.#api.call("POST", route, { ops }, { signal });
    }
    /** Without a viewer, the list is the service's. */
    #likers(item, options, viewer) {
        const [signal, rest] = splitSignal(options);
        const known = likersParameters(item, rest);
        const fields = { ...known, user_id: viewer ?? known.user_id };
        return likersList(fields, this.#getter(signal), () => this.#versions.forRead(fields.user_id, [itemOf(item)]));
    }
    #liked(user, options) {
        const [signal, rest] = splitSignal(options);
        const fields = { ...likedParameters(rest), user_id: userOf(user) };
        return likedList(fields, this.#getter(signal), () => this.#versions.forUser(fields.user_id));
    }
    #getter(signal) {
        return (route, fields, headers) => this.#api.call("GET", route, fields, { headers, signal });
    }
}
