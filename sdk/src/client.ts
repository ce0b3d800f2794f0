import {
  checkOptions,
  followedParameters,
  historyParameters,
  isPromise,
  itemOf,
  likersOf,
  listOf,
  parametersOf,
  query,
  shareFields,
  textOf,
  topParameters,
  wire,
  wrong,
} from "./check.js";
import { session } from "./lifecycle.js";
import {
  type Get,
  type LikedItem,
  type LikedOptions,
  type Liker,
  type ListOptions,
  type ListPage,
  likedList,
  likedParameters,
  likersList,
  likersParameters,
} from "./lists.js";
import {
  type Changes,
  type FollowedLikers,
  type History,
  type HistoryOptions,
  headersWith,
  type Item,
  LikeError,
  preferLenient,
  type Reacted,
  type Reactions,
  type ReadOptions,
  type ShareOptions,
  type Token,
  type Top,
  type TopOptions,
  type Update,
  type Viewed,
  type ViewOptions,
  type Written,
} from "./protocol.js";
import { request } from "./request.js";
import { Stream } from "./stream.js";
import { expireTokens, resolveToken } from "./token.js";
import { minVersion, reactionsIncluding, tokensIn, Versions } from "./versions.js";
import { sendViews, viewsQuery } from "./viewbatch.js";

/** Stands for the token's user, whose id the client does not know. */
const visitor = "visitor";
/** How long reads go without the header Prefer, after one succeeded only without it. */
const strictFor = 60_000;

/** The keys of the members that only the package itself uses. */
export const lastToken = Symbol();
export const setWith = Symbol();

/** A client of likectl's HTTP API. Its reads include its own earlier writes. */
export class Client {
  readonly #url: string;
  readonly #token: Token;
  /** They do not expire, since they also order a click after the one before, in any region. */
  readonly #versions = new Versions(Number.POSITIVE_INFINITY);
  #strictUntil = 0;
  #last: { token: string | undefined; session: number } | undefined;

  constructor(url: string, token?: Token) {
    this.#url = url === "" ? url : textOf(url, "url");
    this.#token = token;
  }

  /** The API's absolute address. It is resolved late, because server-side rendering has no location. */
  get url(): string {
    return new URL(this.#url, globalThis.location?.href).href.replace(/\/$/, "");
  }

  async token(): Promise<string | undefined> {
    const askedIn = session;
    const token = await resolveToken(this.#token);
    if (askedIn === session) this.#last = { token, session };
    return token;
  }

  /** The token for a request that cannot wait for a new one. Undefined if the visitor may have changed. */
  get [lastToken](): string | undefined {
    if (typeof this.#token === "string") return this.#token;
    return this.#last?.session === session ? this.#last.token : undefined;
  }

  /** Likes or unlikes an item. */
  async set(item: Item, on: boolean, counter = "likes"): Promise<Reacted> {
    if (isPromise(on)) throw wrong("on", "true or false", on);
    expireTokens();
    return this[setWith](itemOf(item), on, textOf(counter, "counter"), await this.token());
  }

  /**
   * Is like `set`, but starts its request at once. With a signal, the request ends with the page, because
   * Chromium cannot abort one that outlives it.
   */
  async [setWith](item: Item, on: boolean, counter: string, token?: string, signal?: AbortSignal): Promise<Reacted> {
    const fields = { ...wire(item), counter };
    const after = minVersion(this.#versions.forRead(visitor, [item]));
    const init = { headers: headersWith(token, after), keepalive: !signal, signal };
    const [written, headers] = await request<Reacted>(on ? "POST" : "DELETE", `${this.url}/v1/like`, fields, init);
    this.#versions.add(visitor, item, tokensIn(headers));
    return written;
  }

  /** Counts a view, or an event of a configured tally. */
  async view(item: Item, counter = "views"): Promise<Written> {
    return this.#call("POST", "view", { ...wire(item), counter: textOf(counter, "counter") });
  }

  /** Counts a view of each of up to 100 items in one request, and returns their outcomes in order. */
  async views(items: Item[], options: ViewOptions = {}): Promise<Viewed[]> {
    const fields = viewsQuery(items, options);
    const outcomes = await sendViews(fields, (route, body) => this.#call("POST", route, body));
    return items.map((item, i) => ({ item, ...outcomes[i] }));
  }

  /** Counts the visitor's share of an item. With `eventId` it is safe to repeat. */
  async share(item: Item, options: ShareOptions = {}): Promise<Written> {
    return this.#call("POST", "share", shareFields(item, options));
  }

  /** Returns the counts of up to 500 items, and the visitor's own reactions. */
  async reactions(items: Item[], counters?: string[], options: ReadOptions = {}): Promise<Reactions> {
    checkOptions("reactions", options, ["lenient", "likers"]);
    const likers = likersOf(options.likers);
    const all = listOf(items, "items", itemOf);
    const read = (headers = {}) =>
      reactionsIncluding(this.#versions.forRead(visitor, all), all, (some, tokens) =>
        this.#call("POST", "reactions", query(some, counters, likers), { ...headers, ...minVersion(tokens) }),
      );
    if (!options.lenient || Date.now() < this.#strictUntil) return read();
    try {
      return await read(preferLenient);
    } catch (error) {
      if (!(error instanceof LikeError && error.code === "network")) throw error;
    }
    // A browser reports a header that CORS does not allow as a network error.
    const answer = await read();
    this.#strictUntil = Date.now() + strictFor;
    return answer;
  }

  /** Returns the most liked or the trending items of a type. */
  async top(type: string, options: TopOptions = {}): Promise<Top> {
    return this.#call("GET", "top", topParameters(type, options));
  }

  /** Returns an item's count on each day up to today. */
  async history(item: Item, options: HistoryOptions = {}): Promise<History> {
    return this.#call("GET", "history", historyParameters(item, options));
  }

  /** Returns, for each of up to 50 items, up to three likers whom the visitor follows. */
  async followedLikers(type: string, ids: string[], counter = "likes"): Promise<FollowedLikers> {
    return this.#call("GET", "followed_likers", followedParameters(type, ids, counter));
  }

  /** Returns a page of the likers whom the visitor may see. It throws `hidden` if the list is closed to them. */
  async likersPage(item: Item, options: ListOptions = {}): Promise<ListPage<Liker>> {
    const tokens = () => this.#versions.forRead(visitor, [itemOf(item)]);
    return likersList(likersParameters(item, options), this.#get, tokens).page();
  }

  /** Returns a page of the items that the visitor likes. */
  async likedPage(options: LikedOptions = {}): Promise<ListPage<LikedItem>> {
    const tokens = () => this.#versions.forUser(visitor);
    return likedList(likedParameters(options), this.#get, tokens).page();
  }

  /** Returns the next changes, waiting up to `wait` seconds for one. It needs a service token, so call it on a server. */
  async changes(options: { cursor?: string; limit?: number; wait?: number } = {}): Promise<Changes> {
    const fields = parametersOf("changes", options, ["cursor", "limit", "wait", "counter", "cause"]);
    return this.#call("GET", "changes", { ...fields, wait: Math.min(options.wait ?? 0, 10) });
  }

  /**
   * Calls `update` with the current counts of up to 500 items and then with their changes, until the returned
   * function is called. It reconnects by itself, and calls `lost` each time it has to.
   */
  watch(items: Item[], counters: string[], update: (u: Update) => void, lost?: () => void): () => void {
    const stream = new Stream(this, { update, lost });
    stream.watch(items, counters);
    return () => stream.close();
  }

  /** The version of this client's last write to an item. */
  version(item: Item): string | undefined {
    return this.#versions.forRead(visitor, [itemOf(item)])[0];
  }

  /** Makes later requests for an item include a write, which may be another client's. */
  remember(item: Item, version: string) {
    this.#versions.add(visitor, itemOf(item), [version]);
  }

  readonly #get: Get = (route, fields, headers) => this.#call("GET", route, fields, headers);

  async #call<T>(method: string, route: string, fields: object, more = {}): Promise<T> {
    const headers = headersWith(await this.token(), more);
    const keepalive = method !== "GET" && route !== "reactions"; // a view survives leaving the page
    const [answer] = await request<T>(method, `${this.url}/v1/${route}`, fields, { headers, keepalive });
    return answer;
  }
}
