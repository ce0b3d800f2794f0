import { lastToken, setWith } from "./client.js";
import { leaveListeners } from "./lifecycle.js";
import { Mine } from "./mine.js";
import { asError, backoff, LikeError } from "./protocol.js";
import { markUnsettled } from "./unsettled.js";
/** How long live counts may lack a write without saying so: the longest lag that a tier allows, and two messages. */
const lag = 4000;
const attempts = 3;
/** How long a click shows as saved before the server has confirmed it. */
const optimism = 3000;
/** Lays live counts over older ones. They may lack a counter that was only just added to the page. */
function merge(older, live) {
    return live && (live.hidden || older.hidden) ? { ...live } : { ...older, ...live };
}
/** What a click adds to a count. After an unknown state it adds nothing, since it may repeat an earlier like. */
const step = (before, after) => before === undefined ? 0 : Number(after) - Number(before);
/** One item, shared by its buttons: what the server has confirmed, and what the visitor has clicked since. */
export class Entry {
    item;
    host;
    views = new Set();
    /** Grows with every write, so that a read from before it is discarded. */
    writes = 0;
    state = "loading";
    /** A locked item only lets the visitor withdraw. */
    locked = false;
    #counts = {};
    /** The latest likers. Undefined until they are read, and if the visitor may not list them. */
    #likers;
    /** Set from the visitor's like or unlike until a read of the likers is sure to include it. */
    #likersChanged = false;
    #mine = new Mine();
    #wanted = new Map();
    /** When each counter was last decided by a click in this window. */
    #clickedAt = new Map();
    /** The last live counts. They are held back while they may lack the visitor's own write. */
    #live;
    #held = false;
    /** Runs for the usual lag after a write. */
    #lagTimer;
    /** Whether the stream says that its counts lag more than usual, as in a burst of likes. */
    #stale = false;
    #sending = false;
    #current;
    /** The counters that an unconfirmed request may have changed. */
    #unsure = new Set();
    /** The requests of the last flush, and their token until the next click. */
    #flushed;
    #flushToken;
    /** Set while the server is slow to confirm the clicks. */
    #overdue = false;
    /** The clicks that failed and whose messages are still true, by counter. */
    #failures = new Map();
    constructor(item, host) {
        this.item = item;
        this.host = host;
    }
    get sending() {
        return this.#sending;
    }
    /** After a failed first read, a click sets the reaction, whatever is stored, and the item is read again. */
    get takesClicks() {
        return this.state === "ready" || (this.state === "loading" && this.host.readError !== undefined);
    }
    /** Whether an outage hides some of the visitor's own reactions. */
    get mineUnknown() {
        return !this.#mine.complete;
    }
    /** The most likers that a view shows. */
    get likersWanted() {
        return Math.max(0, ...[...this.views].map((view) => view.likers ?? 0));
    }
    /** Returns up to `limit` likers. They never outnumber the count, which changes before they are read again. */
    likers(limit) {
        if (this.state !== "ready" || this.#counts.hidden)
            return undefined;
        return this.#likers?.slice(0, Math.min(limit, this.count("likes") ?? limit));
    }
    /** Takes the likers of a read. Call `loaded` afterwards, which renders them. */
    setLikers(likers) {
        this.#likers = likers;
    }
    /** Undefined while an outage hides the visitor's reaction. */
    isOn(counter) {
        return this.#wanted.get(counter) ?? this.#mine.get(counter);
    }
    /** The count or score with the clicks that are not confirmed yet; undefined if it is hidden or unknown. */
    count(counter) {
        const n = this.#counts[counter];
        if (typeof n !== "number" || this.state !== "ready")
            return undefined;
        const weights = this.weights(counter);
        if (weights.length > 0)
            return weights.reduce((sum, [part, weight]) => sum + weight * (this.count(part) ?? 0), 0);
        return Math.max(0, n + step(this.#mine.get(counter), this.isOn(counter)));
    }
    /** The counters that make up a score, with their weights. It is empty if the name is not that of a score. */
    weights(score) {
        return Object.entries(this.host.weights).filter(([counter]) => this.host.groups[counter] === score);
    }
    failure(counter) {
        return this.#failures.get(counter)?.error;
    }
    /** Whether a click on a counter has long been waiting for the server. */
    isPending(counter) {
        return this.#overdue && this.#open().some((click) => click.counter === counter);
    }
    /** Takes the result of a read. `mine` is undefined for a visitor who is signed out. */
    loaded(counts, mine, locked = false) {
        this.locked = locked;
        this.#counts = merge(counts, this.#held ? undefined : this.#live);
        this.#mine.read(mine ?? []);
        for (const [counter, { on, error }] of mine ? this.#failures : []) {
            const resolved = this.#mine.get(counter) === on || error.status === 401 || error.status === 404;
            if (resolved)
                this.#failures.delete(counter);
        }
        this.state = "ready";
        this.render();
    }
    /** Takes live counts, or undefined when the stream is lost. */
    live(counts) {
        this.#live = counts;
        if (counts && this.state === "unavailable")
            this.host.load(this);
        if (counts?.hidden || !(this.#sending || this.#held))
            this.#showLive();
    }
    /** Takes the stream's word on whether its counts lag. */
    setStale(stale) {
        this.#stale = stale;
        this.#release();
    }
    unavailable() {
        this.state = "unavailable";
        this.#live = undefined;
        this.render();
    }
    toggle(counter) {
        this.#click(counter, !this.isOn(counter));
    }
    /** Repeats a failed click. Toggling would not, if that click took back an unconfirmed one. */
    retry(counter) {
        const failed = this.#failures.get(counter);
        if (!failed)
            return;
        this.#unsure.add(counter);
        this.#click(counter, failed.on);
    }
    #click(counter, on) {
        if (on && this.locked)
            return;
        const group = [...this.#rivals(counter), counter];
        const decided = on ? group : [counter];
        const now = Date.now();
        for (const name of decided) {
            this.#wanted.set(name, on && name === counter);
            this.#clickedAt.set(name, now);
        }
        this.host.clicked(this, decided, now);
        this.#flushToken = undefined;
        for (const name of group)
            this.#failures.delete(name);
        this.render();
        if (!this.#sending)
            void this.#send();
    }
    /** Gives up the unconfirmed clicks that a later one in another window has replaced. A retry would undo that one. */
    clickedElsewhere(counters, time) {
        for (const counter of counters) {
            const replaced = this.#wanted.has(counter) && time > (this.#clickedAt.get(counter) ?? 0);
            if (!replaced)
                continue;
            this.#wanted.delete(counter);
            if (this.#current?.counter === counter)
                this.#current.stop.abort();
            this.host.load(this);
        }
    }
    /** Keeps live counts back until they can be expected to include a write. */
    hold() {
        this.#held = true;
        clearTimeout(this.#lagTimer);
        this.#lagTimer = setTimeout(() => {
            this.#lagTimer = undefined;
            this.#release();
        }, lag);
    }
    /** Ends a hold. Its live counts may be from before the write, if the line has died since, so a read settles a difference. */
    #release() {
        if (!this.#held || this.#lagTimer || this.#stale || this.#sending)
            return;
        const live = Object.entries(this.#live ?? {});
        this.#held = false;
        this.#live = undefined;
        const differs = live.some(([counter, count]) => count !== this.#counts[counter]);
        if (differs || this.#likersChanged)
            this.host.load(this);
        this.#likersChanged = false;
    }
    #rivals(counter) {
        const { groups } = this.host;
        return Object.keys(groups).filter((other) => other !== counter && groups[other] === groups[counter]);
    }
    /** The clicks that the server may lack, with the likes first. A like also removes its rivals. */
    #open() {
        const clicks = [...this.#wanted].map(([counter, on]) => ({ counter, on }));
        const open = clicks.filter(({ counter, on }) => on !== this.#mine.get(counter) || this.#unsure.has(counter));
        const likes = open.filter(({ on }) => on);
        const removed = likes.flatMap(({ counter }) => this.#rivals(counter));
        return [...likes, ...open.filter(({ counter, on }) => !on && !removed.includes(counter))];
    }
    /** Sends one request at a time, until the server has what was clicked last. */
    async #send() {
        this.#sending = true;
        this.writes++;
        leaveListeners.add(this.#leave);
        let doubt = false;
        for (;;) {
            const [next] = this.#open();
            if (!next)
                break;
            this.#current = { ...next, stop: new AbortController() };
            const timer = setTimeout(this.#showOverdue, optimism);
            try {
                await this.#write(this.#current);
            }
            catch (cause) {
                const error = asError(cause);
                for (const click of this.#open())
                    this.#fail(click, error); // none of them is sent any more
                doubt = true;
                break;
            }
            finally {
                clearTimeout(timer);
            }
            this.render();
        }
        leaveListeners.delete(this.#leave);
        this.#wanted.clear();
        this.#unsure.clear();
        this.#sending = false;
        this.#overdue = false;
        this.writes++;
        this.hold();
        this.render();
        // A failed write may have been applied all the same.
        if (doubt || this.#likersChanged || this.state === "loading")
            this.host.load(this);
    }
    #showOverdue = () => {
        this.#overdue = true;
        this.render();
    };
    #fail({ counter, on }, error) {
        this.#failures.set(counter, { on, error });
        if (error.status !== 429 || !error.retryAfter)
            return;
        setTimeout(() => {
            if (this.failure(counter) === error)
                this.#failures.delete(counter);
            this.render();
        }, error.retryAfter * 1000);
    }
    async #write(write, attempt = 1) {
        const { counter, on, stop } = write;
        const dropped = () => stop.signal.aborted || !this.#wanted.has(counter);
        const replaced = () => dropped() || this.#wanted.get(counter) !== on; // the later click is sent instead of a retry
        try {
            await this.#flushed;
            const token = this.#flushToken ?? (await this.host.client.token());
            this.host.noticeUser(token);
            if (dropped())
                return;
            if (!token && !this.host.signedIn)
                throw new LikeError(401, "unauthorized", "Sign in first.");
            write.sentWith = token;
            // Giving up closes the connection. The server may still apply the write, but a click that arrives later wins.
            const clickedAt = this.#clickedAt.get(counter);
            const { status, count } = await this.#request(write, token, stop.signal);
            if (dropped())
                return;
            const stored = status === "superseded" ? !on : on;
            if (stored)
                for (const rival of this.#rivals(counter))
                    this.#confirm(rival, false);
            this.#confirm(counter, stored);
            if (stored !== on)
                this.#giveUp(counter, clickedAt);
            if (count !== undefined)
                this.#counts[counter] = count;
        }
        catch (error) {
            write.sentWith = undefined;
            if (replaced())
                return;
            if (!(error instanceof LikeError && error.temporary) || attempt === attempts)
                throw error;
            const pause = (error.retryAfter ?? 0) * 1000 + backoff(attempt);
            await new Promise((resolve) => setTimeout(resolve, pause));
            if (!replaced())
                await this.#write(write, attempt + 1);
        }
    }
    /** Forgets a click that has lost to one made elsewhere, but none made since. A read shows which rival has won. */
    #giveUp(counter, clickedAt) {
        for (const name of [counter, ...this.#rivals(counter)]) {
            if (this.#clickedAt.get(name) === clickedAt)
                this.#wanted.delete(name);
        }
        this.host.load(this);
    }
    async #request({ counter, on }, token, signal) {
        const replaced = on ? this.#rivals(counter).filter((rival) => this.#mine.get(rival)) : [];
        for (const changed of [counter, ...replaced])
            this.#unsure.add(changed);
        const written = await this.host.client[setWith](this.item, on, counter, token, signal);
        this.host.wrote(this);
        return written;
    }
    #leave = (how) => {
        this.#flush();
        markUnsettled(this.item);
        if (how === "left")
            this.#wanted.clear(); // the page may be restored much later, and for another user
    };
    /** Sends all open clicks at once, in requests that outlive the page. A page that lives on sends them again. */
    #flush() {
        const write = this.#current;
        const token = this.host.client[lastToken];
        if (!write || this.#flushToken)
            return;
        if (!token) {
            // Only the write in flight has a known user.
            const stillWanted = write.sentWith && this.#wanted.get(write.counter) === write.on;
            if (stillWanted)
                this.#flushed = Promise.allSettled([this.#request(write, write.sentWith)]);
            return;
        }
        write.stop.abort();
        this.#flushed = Promise.allSettled(this.#open().map((click) => this.#request(click, token)));
        this.#flushToken = token;
    }
    #confirm(counter, on) {
        const n = this.#counts[counter];
        if (typeof n === "number")
            this.#counts[counter] = n + step(this.#mine.get(counter), on);
        this.#mine.confirm(counter, on);
        this.#unsure.delete(counter);
        if (counter === "likes" && this.likersWanted > 0)
            this.#likersChanged = true;
    }
    #showLive() {
        const before = this.#counts.likes;
        this.#counts = merge(this.#counts, this.#live);
        if (this.#outdatesLikers(before, this.#counts.likes))
            this.host.load(this);
        this.render();
    }
    /**
     * Whether a change of the live count calls for a read of the likers. It does only while they are too few to fill a
     * view, or every like of a popular item would cause a read by each of its viewers.
     */
    #outdatesLikers(before, after) {
        if (before === after || !this.host.signedIn)
            return false;
        return Math.min(Number(before ?? 0), Number(after ?? 0)) < this.likersWanted;
    }
    render() {
        for (const view of this.views)
            view.render();
    }
}
