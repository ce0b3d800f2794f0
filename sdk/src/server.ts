// The entry point likectl/server: the client for your backend. It acts for any user, so never ship it to a browser.
import {
  checkOptions,
  followedParameters,
  historyParameters,
  invalid,
  itemOf,
  likersOf,
  listOf,
  parametersOf,
  query,
  shareFields,
  textOf,
  topParameters,
  userOf,
  wire,
} from "./check.js";
import { Connection, type Options, type Viewer } from "./connection.js";
import { pageOf } from "./feed.js";
import {
  type Get,
  type LikedItem,
  type LikedOptions,
  type Liker,
  type List,
  type ListOptions,
  type ListPage,
  likedList,
  likedParameters,
  likersList,
  likersParameters,
} from "./lists.js";
import {
  type BlockOp,
  blockFields,
  blockOps,
  type FollowOp,
  followFields,
  followOps,
  type ItemOp,
  type ItemSettings,
  itemFields,
  itemOps,
  type LikeOp,
  likeFields,
  likeOps,
  type Stored,
} from "./operations.js";
import {
  asError,
  backoff,
  type CallOptions,
  type Change,
  type Changes,
  type FollowedLikers,
  type History,
  type HistoryOptions,
  type Item,
  type ItemReactions,
  LikeError,
  preferLenient,
  type Reacted,
  type Reactions,
  type ReadOptions,
  type ShareOptions,
  type Top,
  type TopOptions,
  type Totals,
  type Viewed,
  type ViewOptions,
  type Written,
} from "./protocol.js";
import { pause, signalOf, splitSignal } from "./signal.js";
import { minVersion, reactionsIncluding, tokensIn, Versions } from "./versions.js";
import { failedWith, type Outcome, outcomeOf, sendViews, viewsQuery } from "./viewbatch.js";
import { pageWithin } from "./within.js";

export type { Options } from "./connection.js";
export type { LikedItem, LikedOptions, Liker, ListOptions, ListPage } from "./lists.js";
export type { BlockOp, FollowOp, ItemOp, ItemSettings, LikeOp, Stored } from "./operations.js";
export type {
  CallOptions,
  Change,
  Changes,
  FollowedLikers,
  History,
  HistoryOptions,
  Item,
  ItemReactions,
  Reacted,
  ReadOptions,
  ShareOptions,
  Top,
  TopOptions,
  Totals,
  Viewed,
  ViewOptions,
  Written,
} from "./protocol.js";
export { verifyWebhook } from "./signing.js";
export type { Outcome } from "./viewbatch.js";
export { LikeError };

export interface PageOptions extends ReadOptions, CallOptions {
  /** Returns within so many milliseconds. In an outage, each item then has an `error` instead of counts. */
  within?: number;
}

export interface ChangesOptions extends CallOptions {
  /** Only the changes of these counters or groups. */
  counters?: string[];
  causes?: Change["cause"][];
  onRetry?: (error: LikeError) => void;
}

const userRoute = (user: string) => `users/${encodeURIComponent(userOf(user))}`;

/**
 * Calls likectl for any user. Failed calls throw a LikeError, and are not retried. `reactions` and the lists include this
 * object's own calls of `like` and `unlike` at every tier, so share one. The option `signal` ends a call.
 */
export class Likes {
  readonly #api: Connection;
  readonly #versions = new Versions();

  constructor(options: Options) {
    this.#api = new Connection(options);
  }

  /** Returns a token for a user's browser or app. */
  async signToken(user: string, seconds = 900): Promise<string> {
    if (!Number.isFinite(Number(seconds ?? Number.NaN))) throw invalid("seconds must be a number, such as 900");
    return this.#api.sign(userOf(user), "user", Number(seconds));
  }

  async like(user: string, item: Item, counter = "likes", options?: CallOptions): Promise<Reacted> {
    return this.#set("POST", user, item, counter, signalOf("like", options));
  }

  async unlike(user: string, item: Item, counter = "likes", options?: CallOptions): Promise<Reacted> {
    return this.#set("DELETE", user, item, counter, signalOf("unlike", options));
  }

  /** Counts a view. It is not safe to repeat. */
  async view(viewer: Viewer, item: Item, options?: CallOptions): Promise<Written> {
    const signal = signalOf("view", options);
    try {
      return await this.#api.as(viewer, "POST", "view", wire(item), { signal });
    } catch (error) {
      if (viewer || !(error instanceof LikeError && error.status === 429)) throw error;
    }
    // Views without a token are limited by address, and all visitors share this backend's. So the service counts the
    // view, once a read without a token has shown what the visitor may see.
    const [seen] = await this.reactions(undefined, [item], ["views"], { signal });
    if (seen?.error)
      throw new LikeError(seen.error.error === "not_found" ? 404 : 503, seen.error.error, seen.error.detail);
    const written = await this.#api.call<Written>("POST", "view", wire(item), { signal });
    return seen?.hidden ? { hidden: true } : written;
  }

  /**
   * Counts a view of each of up to 100 items in one request, and returns their outcomes in order. With `eventId` it is
   * safe to repeat.
   */
  async views(viewer: Viewer, items: Item[], options: ViewOptions & CallOptions = {}): Promise<Viewed[]> {
    const [signal, rest] = splitSignal(options);
    const fields = viewsQuery(items, rest);
    const post = <T>(route: string, body: object) => this.#api.as<T>(viewer, "POST", route, body, { signal });
    const outcomes = await sendViews(fields, post).catch((error) => {
      if (viewer || !(error instanceof LikeError && error.status === 429)) throw error;
      return items.map(() => failedWith(error));
    });
    const viewed: Viewed[] = items.map((item, i) => ({ item, ...outcomes[i] }));
    const limited = viewed.filter(({ error }) => error?.error === "rate_limited");
    if (!viewer && limited.length > 0) await this.#countBeyondLimit(limited, fields, signal);
    return viewed;
  }

  /** Does for a batch what `view` does beyond the address's limit, and updates the outcomes. */
  async #countBeyondLimit(limited: Viewed[], fields: ReturnType<typeof viewsQuery>, signal?: AbortSignal) {
    const items = limited.map(({ item }) => item);
    const page = await this.reactions(undefined, items, [fields.counter], { signal }).catch(() => []);
    const visible = page.filter(({ error }) => !error);
    const query = { ...fields, items: visible.map(({ item }) => wire(item)) };
    const post = <T>(route: string, body: object) => this.#api.call<T>("POST", route, body, { signal });
    const counted = await sendViews(query, post).catch((error) => visible.map(() => failedWith(asError(error))));
    for (const [i, viewed] of limited.entries()) {
      const seen = page[i];
      if (!seen) return; // the items keep their refusal
      const outcome = seen.error ? { error: seen.error } : counted[visible.indexOf(seen)];
      delete viewed.error;
      Object.assign(viewed, seen.hidden && !outcome?.error ? { hidden: true } : outcome);
    }
  }

  /** Counts a user's share of an item. With `eventId` it is safe to repeat. */
  async share(user: string, item: Item, options: ShareOptions & CallOptions = {}): Promise<Written> {
    const [signal, rest] = splitSignal(options);
    return this.#api.call("POST", "share", { ...shareFields(item, rest), user_id: userOf(user) }, { signal });
  }

  /** Returns the counts of up to 500 items and the viewer's own reactions, in the items' order. */
  async reactions(
    viewer: Viewer,
    items: Item[],
    counters?: string[],
    options: PageOptions = {},
  ): Promise<ItemReactions[]> {
    checkOptions("reactions", options, ["lenient", "within", "likers", "signal"]);
    const [signal] = splitSignal(options);
    const likers = likersOf(options.likers);
    if (options.within !== undefined) {
      const read = () => this.reactions(viewer, items, counters, { lenient: true, likers, signal });
      return pageWithin(options.within, items, read);
    }
    const fields = query(items, counters);
    if (items.length === 0) return [];
    const all = listOf(items, "items", itemOf);
    const recent = this.#versions.forRead(viewer ? userOf(viewer, "viewer") : undefined, all);
    const answer = await reactionsIncluding(recent, all, (some, tokens) =>
      this.#api.as<Reactions>(viewer, "POST", "reactions", query(some, counters, likers), {
        headers: { ...preferLenient, ...minVersion(tokens) },
        signal,
      }),
    );
    return pageOf(answer, items, fields.counter_types, options.lenient);
  }

  /** Lists the likers whom a signed-in viewer may see. It throws `hidden` if the list is closed to them. */
  async *likers(viewer: string, item: Item, options: ListOptions & CallOptions = {}): AsyncGenerator<Liker> {
    yield* this.#likers(item, options, userOf(viewer, "viewer")).entries();
  }

  /** Returns one page of `likers`, with the cursor of the next. */
  async likersPage(viewer: string, item: Item, options: ListOptions & CallOptions = {}): Promise<ListPage<Liker>> {
    return this.#likers(item, options, userOf(viewer, "viewer")).page();
  }

  /** Lists an item's likers, also of a private item or a closed list. */
  async *allLikers(item: Item, options: ListOptions & CallOptions = {}): AsyncGenerator<Liker> {
    yield* this.#likers(item, options).entries();
  }

  /** Returns, for each of up to 50 items, up to three likers whom the viewer follows. */
  async followedLikers(
    viewer: Viewer,
    type: string,
    ids: string[],
    counter = "likes",
    options?: CallOptions,
  ): Promise<FollowedLikers> {
    const signal = signalOf("followedLikers", options);
    const fields = followedParameters(type, ids, counter);
    if (!viewer || ids.length === 0) return { likers: {}, partial: false };
    return this.#api.as(viewer, "GET", "followed_likers", fields, { signal });
  }

  /**
   * Lists the items that a user likes, including the private ones that they may see. Before you show the list to
   * another viewer, drop the items that `reactions` does not find for them.
   */
  async *liked(user: string, options: LikedOptions & CallOptions = {}): AsyncGenerator<LikedItem> {
    yield* this.#liked(user, options).entries();
  }

  /** Returns one page of `liked`, with the cursor of the next. */
  async likedPage(user: string, options: LikedOptions & CallOptions = {}): Promise<ListPage<LikedItem>> {
    return this.#liked(user, options).page();
  }

  /** Returns how many reactions a user has given and received. From tier 3 on, they can lack the latest writes. */
  async totals(user: string, options?: CallOptions): Promise<Totals> {
    return this.#api.call("GET", `${userRoute(user)}/totals`, {}, { signal: signalOf("totals", options) });
  }

  async top(viewer: Viewer, type: string, options: TopOptions & CallOptions = {}): Promise<Top["items"]> {
    const [signal, rest] = splitSignal(options);
    return (await this.#api.as<Top>(viewer, "GET", "top", topParameters(type, rest), { signal })).items;
  }

  async history(viewer: Viewer, item: Item, options: HistoryOptions & CallOptions = {}): Promise<History["days"]> {
    const [signal, rest] = splitSignal(options);
    return (await this.#api.as<History>(viewer, "GET", "history", historyParameters(item, rest), { signal })).days;
  }

  /**
   * Follows the change feed from a cursor, from "now", or from its start. Store `next_cursor` after each page, also an
   * empty one. It retries during an outage, and `signal` ends it without an error.
   */
  async *changes(cursor?: string, options: ChangesOptions = {}): AsyncGenerator<Changes> {
    const filters = ["counters", "causes", "counter", "cause", "limit"];
    const { counters, causes, ...rest } = parametersOf("changes", options, filters, ["signal", "onRetry"]);
    const { signal, onRetry = console.warn } = options;
    const only = { counter: counters, cause: causes, ...rest };
    if (cursor) cursor = textOf(cursor, "cursor");
    for (let failures = 0; !signal?.aborted; ) {
      try {
        const fields = { ...only, cursor, wait: cursor === "now" ? 0 : 4 };
        const page: Changes = await this.#api.call("GET", "changes", fields, { signal });
        if (page.next_cursor !== cursor) yield page;
        [cursor, failures] = [page.next_cursor, 0];
      } catch (error) {
        if (signal?.aborted) return;
        if (!(error instanceof LikeError && (error.temporary || error.status === 429))) throw error;
        onRetry(error);
        await pause(backoff(Math.min(++failures, 4)), signal);
      }
    }
  }

  async setItem(item: Item, settings: ItemSettings, options?: CallOptions): Promise<void> {
    await this.#api.call("PUT", "items", itemFields(item, settings), { signal: signalOf("setItem", options) });
  }

  async deleteItem(item: Item, options?: CallOptions): Promise<void> {
    await this.#api.call("DELETE", "items", wire(item), { signal: signalOf("deleteItem", options) });
  }

  async block(blocker: string, blocked: string, options?: CallOptions): Promise<void> {
    await this.#api.call("PUT", "blocks", blockFields(blocker, blocked), { signal: signalOf("block", options) });
  }

  async unblock(blocker: string, blocked: string, options?: CallOptions): Promise<void> {
    await this.#api.call("DELETE", "blocks", blockFields(blocker, blocked), { signal: signalOf("unblock", options) });
  }

  async follow(follower: string, followee: string, options?: CallOptions): Promise<void> {
    await this.#api.call("PUT", "follows", followFields(follower, followee), { signal: signalOf("follow", options) });
  }

  async unfollow(follower: string, followee: string, options?: CallOptions): Promise<void> {
    await this.#api.call("DELETE", "follows", followFields(follower, followee), {
      signal: signalOf("unfollow", options),
    });
  }

  /**
   * Adds or removes up to 1000 reactions in one request, and returns their outcomes in order. Each can fail alone, but a
   * malformed one fails the call. From tier 2 on, a read may lack them for a few seconds.
   */
  async setLikes(ops: LikeOp[], options?: CallOptions): Promise<(Outcome & Partial<Reacted>)[]> {
    const signal = signalOf("setLikes", options);
    const entries = likeOps(ops);
    if (entries.length === 0) return [];

    type Batch = { results: (Reacted & { error?: string })[] };
    const { results } = await this.#api.call<Batch>("POST", "likes:batch", { ops: entries }, { signal });
    return results.map((result) => (result.error ? outcomeOf(result) : (result as Reacted)));
  }

  /** Changes the settings of up to 1000 items in one request. */
  async setItems(ops: ItemOp[], options?: CallOptions): Promise<Stored> {
    return this.#store("items:batch", itemOps(ops), signalOf("setItems", options));
  }

  /** Adds or removes up to 1000 blocks in one request. */
  async setBlocks(ops: BlockOp[], options?: CallOptions): Promise<Stored> {
    return this.#store("blocks:batch", blockOps(ops), signalOf("setBlocks", options));
  }

  /** Adds or removes up to 1000 follows in one request. */
  async setFollows(ops: FollowOp[], options?: CallOptions): Promise<Stored> {
    return this.#store("follows:batch", followOps(ops), signalOf("setFollows", options));
  }

  /** Erases a user for good, waits until that is done, and returns the signed receipt. It needs erase.api. */
  async erase(user: string, options?: CallOptions): Promise<object> {
    const signal = signalOf("erase", options);
    for (let polls = 0; ; polls++) {
      const { receipt } = await this.#api.call<{ receipt?: object }>("DELETE", userRoute(user), {}, { signal });
      if (receipt) return receipt;
      await pause(backoff(Math.min(polls, 2)), signal);
    }
  }

  async #set(method: string, user: string, item: Item, counter: string, signal?: AbortSignal): Promise<Reacted> {
    const fields = likeFields(user, item, counter);
    const liker = fields.user_id;
    const liked = itemOf(fields);
    const [written, headers] = await this.#api.sendAsService<Reacted>(method, "like", fields, {
      signal,
    });
    if (written.status === "accepted") this.#versions.addAccepted(liker, liked, tokensIn(headers));
    else this.#versions.add(liker, liked, tokensIn(headers));
    return written;
  }

  async #store(route: string, ops: object[], signal?: AbortSignal): Promise<Stored> {
    if (ops.length === 0) return { changed: 0, erased: [] };
    return this.#api.call("POST", route, { ops }, { signal });
  }

  /** Without a viewer, the list is the service's. */
  #likers(item: Item, options: ListOptions & CallOptions, viewer?: string): List<Liker> {
    const [signal, rest] = splitSignal(options);
    const known = likersParameters(item, rest);
    const fields = { ...known, user_id: viewer ?? known.user_id };
    return likersList(fields, this.#getter(signal), () => this.#versions.forRead(fields.user_id, [itemOf(item)]));
  }

  #liked(user: string, options: LikedOptions & CallOptions): List<LikedItem> {
    const [signal, rest] = splitSignal(options);
    const fields = { ...likedParameters(rest), user_id: userOf(user) };
    return likedList(fields, this.#getter(signal), () => this.#versions.forUser(fields.user_id));
  }

  #getter(signal: AbortSignal | undefined): Get {
    return (route, fields, headers) => this.#api.call("GET", route, fields, { headers, signal });
  }
}
