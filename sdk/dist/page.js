import { Client, lastToken } from "./client.js";
import { Entry } from "./entry.js";
import { leaveListeners, returnListeners } from "./lifecycle.js";
import { Mistakes } from "./mistakes.js";
import { asError, backoff, fold, foldKeys, keyOf, LikeError, maxItems, } from "./protocol.js";
import { openChannel } from "./runtime.js";
import { Stream } from "./stream.js";
import { expireTokens, userOf } from "./token.js";
import { unsettledKeys } from "./unsettled.js";
/** How long buttons are gathered into one request. */
const gather = 20;
/** How often locked and unsettled items are read again. The stream reports neither locks nor own reactions. */
const poll = 4000;
/** A test DOM that is not visual calls itself hidden too. */
const isHidden = () => document.hidden && String(document.visibilityState) !== "prerender";
const isOnScreen = (entry) => [...entry.views].some((view) => view.onScreen);
/** Returns as many entries as a stream can watch, in their order: those on screen, and then the newest. */
function mostWanted(entries) {
    if (entries.length <= maxItems)
        return entries;
    const byPriority = [...entries.filter((entry) => !isOnScreen(entry)), ...entries.filter(isOnScreen)];
    const chosen = new Set(byPriority.slice(-maxItems));
    return entries.filter((entry) => chosen.has(entry));
}
/** The items of a page: one request loads them all, and one stream keeps them up to date. */
export class Page {
    client;
    groups = {};
    weights = {};
    /** Undefined until the first response. */
    signedIn;
    /** Why the last read failed. It is retried. */
    readError;
    /** Why the page shows public counts although it was given a token. */
    tokenError;
    mistakes = new Mistakes();
    #entries = new Map();
    #due = new Set();
    /** Carries {@link News}. After a write, each window reads the item again with its own token. */
    #windows = openChannel("likectl");
    /** Who made the last click in this window, if that is known. */
    #user;
    /** Whose reactions the entries have, if that is known. */
    #reader;
    #timer;
    #pollTimer;
    /** The entries whose read is repeated after a pause. */
    #retries = new Set();
    #failures = 0;
    /** How often in a row the stream was lost. */
    #losses = 0;
    /** The counters that the server has accepted. An unknown one would end the stream. */
    #accepted = new Set();
    #watched = new Set();
    #stream;
    constructor(client) {
        this.client = client;
        this.#stream = new Stream(client, {
            update: (update) => this.#update(update),
            lost: () => {
                for (const entry of this.#watched)
                    entry.live(undefined);
                // Both kinds of stream have failed to open again. A read tells whether the server is down.
                if (++this.#losses === 3)
                    this.#loadAll();
            },
            opened: () => {
                this.#losses = 0;
                if (this.#stream.tokenRefused !== Boolean(this.tokenError))
                    this.#loadAll();
            },
        });
        this.#windows?.addEventListener("message", this.#takeNews);
        leaveListeners.add(this.#watch);
        returnListeners.add(this.#watch);
    }
    #takeNews = ({ data }) => {
        const entry = this.#entries.get(keyOf(data.item));
        if (!entry)
            return;
        if (data.click) {
            const { user, counters, time } = data.click;
            const isAnotherUser = user && this.#user && user !== this.#user;
            if (!isAnotherUser)
                entry.clickedElsewhere(counters, time);
            return;
        }
        if (data.version)
            this.client.remember(entry.item, data.version);
        entry.hold();
        this.load(entry);
    };
    add(item, view) {
        const entry = this.#entries.get(keyOf(item)) ?? new Entry(item, this);
        this.#entries.set(keyOf(item), entry);
        entry.views.add(view);
        this.load(entry);
        return entry;
    }
    remove(entry, view) {
        entry.views.delete(view);
        this.#schedule(gather);
    }
    load(entry) {
        this.#due.add(entry);
        this.#schedule(gather);
    }
    /** Makes an entry live that has come on screen. */
    appeared(entry) {
        if (this.#watched.size === maxItems && !this.#watched.has(entry))
            this.#schedule(gather);
    }
    clicked({ item }, counters, time) {
        expireTokens();
        this.#user = userOf(this.client[lastToken]);
        if (this.signedIn)
            this.#windows?.postMessage({ item, click: { user: this.#user, counters, time } });
    }
    wrote({ item }) {
        this.#windows?.postMessage({ item, version: this.client.version(item) });
        if (!this.signedIn)
            this.#loadAll(); // the token function has a valid token by now
    }
    /** Takes a token that was just fetched, and reads everything again if its user has changed. */
    noticeUser = (token) => {
        const before = this.#reader;
        this.#reader = userOf(token);
        if (this.#reader === before || this.signedIn === undefined)
            return;
        this.#loadAll();
        this.#stream.renew();
    };
    close() {
        this.#entries.clear();
        this.#stream.close();
        leaveListeners.delete(this.#watch);
        returnListeners.delete(this.#watch);
        this.#windows?.removeEventListener("message", this.#takeNews); // it stays open for a write in flight
    }
    /** Makes a request as the visitor, or without a token if theirs is refused or cannot be had. */
    async orPublic(request, visitor = this.client) {
        try {
            const answer = await request(visitor);
            this.tokenError = undefined;
            return answer;
        }
        catch (cause) {
            const error = asError(cause);
            const unchecked = error.temporary && error.message.includes("identity provider");
            if (error.status !== 401 && error.code !== "token" && !unchecked)
                throw error;
            if (this.tokenError?.code !== error.code)
                this.tokenError = error;
            return request(new Client(this.client.url));
        }
    }
    #loadAll() {
        for (const entry of this.#entries.values())
            this.load(entry);
    }
    /** The counters that the entries show, without those that the server refuses. */
    #counters(entries) {
        const valid = entries.flatMap(({ item, views }) => [...views].filter((v) => !this.mistakes.of(item, v.counterName)));
        return [...new Set(valid.map((view) => view.counterName))].sort();
    }
    #schedule(ms) {
        this.#timer ??= setTimeout(() => this.#flush(), ms);
    }
    #flush() {
        this.#timer = undefined;
        for (const [key, entry] of this.#entries)
            if (entry.views.size === 0 && !entry.sending)
                this.#entries.delete(key);
        const due = [...this.#due].filter((entry) => this.#counters([entry]).length > 0);
        this.#due.clear();
        for (let i = 0; i < due.length; i += maxItems)
            void this.#read(due.slice(i, i + maxItems));
        if (due.length === 0)
            this.#watch();
    }
    async #read(entries) {
        const [items, counters] = [entries.map((entry) => entry.item), this.#counters(entries)];
        const writes = entries.map((entry) => entry.writes);
        const likers = Math.max(...entries.map((entry) => entry.likersWanted));
        let again = entries;
        try {
            const answer = await this.orPublic((client) => client.reactions(items, counters, { lenient: true, likers }));
            [this.groups, this.weights] = [foldKeys(answer.groups), foldKeys(answer.weights ?? {})];
            if (this.client[lastToken])
                this.noticeUser(this.client[lastToken]);
            this.#setSignedIn(answer.mine !== undefined || answer.mine_unknown !== undefined);
            this.#setReadError(undefined);
            for (const counter of counters)
                this.#accepted.add(counter);
            again = entries.filter((entry, i) => entry.sending || entry.writes !== writes[i] || !this.#take(entry, answer, likers));
            if (this.tokenError?.temporary)
                again = entries;
            this.#watch();
            this.#poll();
        }
        catch (cause) {
            const error = asError(cause);
            if (error.status === 400 && error.code !== "unknown") {
                this.#refuse(error, items, counters);
                for (const entry of entries)
                    this.load(entry);
                return;
            }
            this.#setReadError(error);
        }
        this.#failures = again.length > 0 ? this.#failures + 1 : 0;
        this.#retry(again.filter((entry) => !this.#retries.has(entry)));
    }
    #retry(entries) {
        if (entries.length === 0)
            return;
        for (const entry of entries)
            this.#retries.add(entry);
        setTimeout(() => {
            for (const entry of entries) {
                this.#retries.delete(entry);
                this.load(entry);
            }
        }, backoff(this.#failures));
    }
    #polled() {
        const unsettled = unsettledKeys();
        const ready = [...this.#entries.values()].filter((entry) => entry.state === "ready");
        return ready.filter((entry) => entry.locked || unsettled.has(keyOf(entry.item)));
    }
    #poll() {
        if (!this.signedIn || this.#polled().length === 0)
            return;
        this.#pollTimer ??= setTimeout(() => {
            this.#pollTimer = undefined;
            this.#poll();
            if (document.hidden)
                return;
            for (const entry of this.#polled())
                if (!this.#retries.has(entry))
                    this.load(entry);
        }, poll);
    }
    /** Keeps the first of a run of equal errors, so that it is reported once. */
    #setReadError(error) {
        if (error?.code === this.readError?.code)
            return;
        if (error)
            console.error("likectl:", error.message);
        else
            for (const entry of this.#retries)
                this.load(entry); // the outage is over
        this.readError = error;
        for (const entry of this.#entries.values())
            entry.render();
    }
    #setSignedIn(signedIn) {
        const before = this.signedIn;
        this.signedIn = signedIn;
        if (before === undefined || before === signedIn)
            return;
        this.#loadAll();
        if (signedIn || !this.#stream.tokenRefused)
            this.#stream.renew();
    }
    /** Gives an entry its part of a response. Returns false if it must be read again. */
    #take(entry, answer, likersAsked) {
        const { counts, errors, mine, mine_unknown, locked, likers, likers_unknown } = answer;
        const key = keyOf(entry.item);
        const error = errors?.[key];
        if (error?.error === "not_found")
            entry.unavailable();
        else if (error?.error === "invalid")
            this.#refuse(new LikeError(400, error.error, error.detail), [entry.item], []);
        else if (counts[key]) {
            const own = mine_unknown?.includes(key) ? "unknown" : mine && (mine[key] ?? []).map(fold);
            const likersUnknown = likers_unknown?.includes(key);
            if (!likersUnknown && likersAsked >= entry.likersWanted)
                entry.setLikers(likers?.[key]);
            entry.loaded(foldKeys(counts[key]), own, locked?.includes(key));
            return !entry.mineUnknown && !(likersUnknown && entry.likersWanted > 0);
        }
        else
            return false;
        return true;
    }
    #refuse(error, items, counters) {
        this.mistakes.add(error, items, counters);
        for (const entry of this.#entries.values())
            entry.render();
    }
    /** Points the stream at the loaded entries. A hidden page has no stream, so that its connection is free for others. */
    #watch = () => {
        const all = isHidden() ? [] : [...this.#entries.values()];
        const shown = all.filter((entry) => this.#counters([entry]).length > 0);
        const loaded = mostWanted(shown.filter((entry) => entry.state !== "loading"));
        const before = this.#watched;
        this.#watched = new Set(loaded);
        for (const entry of before)
            if (!this.#watched.has(entry))
                entry.live(undefined);
        const items = loaded.map((entry) => entry.item);
        const counters = this.#counters(loaded).filter((counter) => this.#accepted.has(counter));
        if (shown.length === 0)
            this.#stream.close();
        else if (counters.length > 0)
            this.#stream.watch(items, counters);
    };
    #update({ counts, errors, stale = false }) {
        const unsettled = unsettledKeys();
        for (const entry of this.#watched) {
            const key = keyOf(entry.item);
            if (counts[key] && unsettled.has(key))
                this.load(entry); // the change may be the visitor's own
            if (errors?.[key]?.error === "not_found")
                entry.unavailable();
            else if (errors?.[key] || counts[key])
                entry.live(counts[key] && foldKeys(counts[key]));
            entry.setStale(stale);
        }
    }
}
