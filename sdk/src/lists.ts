// The lists of an item's likers and of a user's likes, for both clients.
import { invalid, parametersOf, wire } from "./check.js";
import { LikeError } from "./protocol.js";
import { minVersion, readIncluding } from "./versions.js";

/** The size of a page without a limit. */
const defaultPage = 100;
/** The most entries that the API returns in one response. */
const maxPage = 1000;

export interface ListOptions {
  counter?: string;
  order?: "latest";
  /** The most entries to return. Without it, a loop gets the whole list, and a page has up to 100. */
  limit?: number;
  /** The `next_cursor` of an earlier page, which must have had the same `counter` and `order`. */
  cursor?: string;
}

export interface LikedOptions extends ListOptions {
  /** Only the items of this type. */
  type?: string;
}

export interface Liker {
  user_id: string;
  liked_at: string | null;
}

export interface LikedItem {
  item_type: string;
  item_id: string;
  liked_at: string | null;
}

export interface ListPage<T> {
  entries: T[];
  /** The `cursor` of the following page, or "" at the end of the list. */
  next_cursor: string;
}

type Fields = Record<string, string | undefined>;

/** Sends a GET request with further headers. */
export type Get = <T>(route: string, fields: object, headers: Record<string, string>) => Promise<T>;

/** A list that the API returns in pages. */
export class List<T> {
  readonly #limit: number | undefined;
  readonly #fields: Fields;
  readonly #request: (fields: object) => Promise<ListPage<T>>;

  constructor({ limit, ...fields }: Fields, request: (fields: object) => Promise<ListPage<T>>) {
    if (limit !== undefined && !/^[1-9]\d*$/.test(limit)) throw invalid(`limit is ${limit}, but must be 1 or more`);
    this.#limit = limit === undefined ? undefined : Number(limit);
    this.#fields = fields;
    this.#request = request;
  }

  async *entries(): AsyncGenerator<T> {
    for await (const { entries } of this.#responses(this.#limit)) yield* entries;
  }

  /** Returns a page that is full unless the list ends. A single response can be shorter. */
  async page(): Promise<ListPage<T>> {
    const whole: ListPage<T> = { entries: [], next_cursor: "" };
    for await (const part of this.#responses(this.#limit ?? defaultPage)) {
      whole.entries.push(...part.entries);
      whole.next_cursor = part.next_cursor;
    }
    return whole;
  }

  /**
   * Requests pages until the list or the limit ends. It asks for no entry beyond the limit, so that the last cursor skips
   * none. Later pages are as large as possible, because the server may scan a whole list for each.
   */
  async *#responses(limit: number | undefined): AsyncGenerator<ListPage<T>> {
    let cursor = this.#fields.cursor || undefined;
    let left = limit ?? Number.POSITIVE_INFINITY;
    let size = limit ?? defaultPage;
    do {
      const page = await this.#request({ ...this.#fields, cursor, limit: Math.min(size, maxPage) });
      yield page;
      cursor = page.next_cursor;
      left -= page.entries.length;
      size = left;
    } while (cursor && left > 0);
  }
}

const shared = ["counter", "order", "limit", "cursor", "user_id"];

export const likersParameters = (item: unknown, options: unknown): Fields => ({
  ...parametersOf("likers", options, shared),
  ...wire(item),
});

export function likedParameters(options: unknown): Fields {
  const { type, ...rest } = parametersOf("liked", options, ["type", ...shared]);
  return { ...rest, item_type: type };
}

/** Returns an item's likers. `tokens` returns the version tokens for each request. */
export function likersList(fields: Fields, get: Get, tokens: () => string[]): List<Liker> {
  type Answer = { likers: Liker[]; next_cursor: string; hidden?: true };
  return new List(fields, async (query) => {
    const answer = await readIncluding(tokens(), (sent) => get<Answer>("likers", query, minVersion(sent)));
    if (answer.hidden) throw new LikeError(403, "hidden", "the likers of this item are hidden");
    return { entries: answer.likers, next_cursor: answer.next_cursor };
  });
}

/** Returns a user's likes. `tokens` returns the version tokens for each request. */
export function likedList(fields: Fields, get: Get, tokens: () => string[]): List<LikedItem> {
  type Answer = { likes: LikedItem[]; next_cursor: string };
  return new List(fields, async (query) => {
    const answer = await readIncluding(tokens(), (sent) => get<Answer>("me/likes", query, minVersion(sent)));
    return { entries: answer.likes, next_cursor: answer.next_cursor };
  });
}
