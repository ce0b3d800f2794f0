// The entry point likectl/server: the client for your backend. It acts for any user, so never ship it to a browser.
import {
  backoff,
  type Change,
  type Changes,
  fold,
  type History,
  type HistoryOptions,
  headersWith,
  type Item,
  keyOf,
  LikeError,
  query,
  type Reactions,
  type Token,
  type Top,
  type TopOptions,
  type Written,
  wire,
} from "./protocol.js";
import { request } from "./request.js";
import { signJwt } from "./signing.js";

export type { Change, Changes, History, HistoryOptions, Item, Top, TopOptions, Written } from "./protocol.js";
export { verifyWebhook } from "./signing.js";
export { LikeError };

export interface Options {
  url: string;
  /** The 32 bytes of the file `secret` in the server's data folder. */
  secret?: Uint8Array;
  /** A service token, instead of the secret. `signToken` then does not work. */
  token?: Token;
  /** The server's auth.issuer and auth.audience, if you changed them. */
  issuer?: string;
  audience?: string;
}

/** Omitted settings keep their value. */
export interface ItemSettings {
  owner?: string;
  visibility?: "public" | "followers" | "private";
  state?: "live" | "hidden" | "deleted";
  counts?: "shown" | "hidden";
  /** The category, thread or community, for top lists. "" removes it. */
  topic?: string;
}

export interface ItemReactions {
  item: Item;
  /** Counts and scores. It is empty if they are hidden, and after an error. */
  counts: Record<string, number>;
  mine: string[];
  hidden: boolean;
  /** `not_found` if the viewer may not see the item. */
  error?: { error: string; detail: string };
}

export interface Liker {
  user_id: string;
  liked_at: string | null;
}

export interface ListOptions {
  counter?: string;
  order?: "latest";
}

export interface ChangesOptions {
  /** Only the changes of these counters or groups. */
  counters?: string[];
  causes?: Change["cause"][];
  signal?: AbortSignal;
  onRetry?: (error: LikeError) => void;
}

/** The user whose view a read returns, or undefined for a visitor who is signed out. */
type Viewer = string | undefined;

/** Without this check, a missing id would select the service's own view, or a user named "undefined". */
function required(user: string): string {
  if (!user) throw new LikeError(400, "invalid", "the user id is missing; nothing was sent");
  return String(user);
}

/** Calls likectl for any user. Failed calls throw a LikeError, and are not retried. */
export class Likes {
  readonly #options: Options;

  constructor(options: Options) {
    const { secret, token } = options;
    if (secret ? !ArrayBuffer.isView(secret) || secret.length !== 32 : !token) {
      throw new TypeError("want the 32 bytes of the server's secret file, or a service token");
    }
    this.#options = { ...options, url: new URL(options.url).href.replace(/\/$/, "") };
  }

  /** Returns a token for a user's browser or app. */
  async signToken(user: string, seconds = 900): Promise<string> {
    return this.#sign(required(user), "user", seconds);
  }

  like(user: string, item: Item, counter = "likes"): Promise<Written> {
    return this.#call("POST", "like", { ...wire(item), user_id: user, counter });
  }

  unlike(user: string, item: Item, counter = "likes"): Promise<Written> {
    return this.#call("DELETE", "like", { ...wire(item), user_id: user, counter });
  }

  /** Counts a view. It is the only call that is not safe to repeat. */
  view(viewer: Viewer, item: Item): Promise<Written> {
    return this.#call("POST", "view", { ...wire(item), user_id: viewer || undefined });
  }

  /** Returns the counts of up to 500 items and the viewer's own reactions, in the items' order. */
  async reactions(viewer: Viewer, items: Item[], counters?: string[]): Promise<ItemReactions[]> {
    if (items.length === 0) return [];
    const answer = await this.#read<Reactions>(viewer, "POST", "reactions", query(items, counters));
    const spell = (name: string) => counters?.find((asked) => fold(asked) === fold(name)) ?? name;
    return items.map((item) => {
      const { hidden, ...counts } = answer.counts[keyOf(item)] ?? {};
      return {
        item,
        counts: Object.fromEntries(Object.entries(counts).map(([name, n]) => [spell(name), Number(n)])),
        mine: answer.mine?.[keyOf(item)]?.map(spell) ?? [],
        hidden: hidden === true,
        error: answer.errors?.[keyOf(item)],
      };
    });
  }

  /** Lists the likers whom a signed-in viewer may see. It throws `hidden` if the list is closed to them. */
  async *likers(viewer: string, item: Item, options: ListOptions = {}): AsyncGenerator<Liker> {
    yield* this.#likers({ ...options, ...wire(item), user_id: required(viewer) });
  }

  /** Lists an item's likers, also of a private item or a closed list. */
  allLikers(item: Item, options: ListOptions = {}): AsyncGenerator<Liker> {
    return this.#likers({ ...options, ...wire(item) });
  }

  async top(viewer: Viewer, type: string, options: TopOptions = {}): Promise<Top["items"]> {
    return (await this.#read<Top>(viewer, "GET", "top", { ...options, item_type: type })).items;
  }

  async history(viewer: Viewer, item: Item, options: HistoryOptions = {}): Promise<History["days"]> {
    return (await this.#read<History>(viewer, "GET", "history", { ...options, ...wire(item) })).days;
  }

  /**
   * Follows the change feed from a cursor, from "now", or from its start. Store `next_cursor` after each page, also an
   * empty one. It retries during an outage, and ends within a few seconds of `signal`.
   */
  async *changes(
    cursor?: string,
    { counters, causes, signal, onRetry = console.warn }: ChangesOptions = {},
  ): AsyncGenerator<Changes> {
    const only = { counter: counters?.join(), cause: causes?.join() };
    for (let failures = 0; !signal?.aborted; ) {
      try {
        const page = await this.#call<Changes>("GET", "changes", { ...only, cursor, wait: cursor === "now" ? 0 : 4 });
        if (page.next_cursor !== cursor) yield page;
        [cursor, failures] = [page.next_cursor, 0];
      } catch (error) {
        if (!(error instanceof LikeError && (error.temporary || error.status === 429))) throw error;
        onRetry(error);
        await new Promise((resolve) => setTimeout(resolve, backoff(Math.min(++failures, 4))));
      }
    }
  }

  async setItem(item: Item, { owner, ...settings }: ItemSettings): Promise<void> {
    await this.#call("PUT", "items", { ...settings, ...wire(item), owner_id: owner });
  }

  async deleteItem(item: Item): Promise<void> {
    await this.#call("DELETE", "items", wire(item));
  }

  async block(blocker: string, blocked: string): Promise<void> {
    await this.#call("PUT", "blocks", { blocker_id: blocker, blocked_id: blocked });
  }

  async unblock(blocker: string, blocked: string): Promise<void> {
    await this.#call("DELETE", "blocks", { blocker_id: blocker, blocked_id: blocked });
  }

  async follow(follower: string, followee: string): Promise<void> {
    await this.#call("PUT", "follows", { follower_id: follower, followee_id: followee });
  }

  async unfollow(follower: string, followee: string): Promise<void> {
    await this.#call("DELETE", "follows", { follower_id: follower, followee_id: followee });
  }

  /** Erases a user for good, waits until that is done, and returns the signed receipt. It needs erase.api. */
  async erase(user: string): Promise<object> {
    for (let polls = 0; ; polls++) {
      const { receipt } = await this.#call<{ receipt?: object }>(
        "DELETE",
        `users/${encodeURIComponent(required(user))}`,
        {},
      );
      if (receipt) return receipt;
      await new Promise((resolve) => setTimeout(resolve, backoff(Math.min(polls, 2))));
    }
  }

  async *#likers(fields: object): AsyncGenerator<Liker> {
    type Page = { likers: Liker[]; next_cursor: string; hidden?: true };
    let cursor: string | undefined;
    do {
      const page: Page = await this.#call("GET", "likers", { ...fields, cursor });
      if (page.hidden) throw new LikeError(403, "hidden", "the likers of this item are hidden");
      yield* page.likers;
      cursor = page.next_cursor;
    } while (cursor);
  }

  #sign(sub: string, scope: string, seconds: number): Promise<string> {
    const { secret, issuer = "likectl", audience = "likectl" } = this.#options;
    if (!secret) throw new TypeError("signing a token needs the option secret");
    return signJwt(secret, { iss: issuer, aud: audience, sub, scope, exp: Math.floor(Date.now() / 1000 + seconds) });
  }

  /** Reads for a signed-out visitor carry no token, because a service sees private items. */
  #read<T>(viewer: Viewer, method: string, route: string, fields: object): Promise<T> {
    return viewer ? this.#call(method, route, { ...fields, user_id: viewer }) : this.#send(method, route, fields);
  }

  async #call<T>(method: string, route: string, fields: object): Promise<T> {
    const token = this.#options.token || (() => this.#sign("1", "service", 900));
    return this.#send(method, route, fields, typeof token === "function" ? await token() : token);
  }

  async #send<T>(method: string, route: string, fields: object, token?: string): Promise<T> {
    const [answer] = await request<T>(method, `${this.#options.url}/v1/${route}`, fields, {
      headers: headersWith(token),
    });
    return answer;
  }
}
