export interface Item {
  type: string;
  id: string;
}

/** A bearer token, or a function that is asked before each request. Without one the visitor is signed out. */
export type Token = string | undefined | (() => string | undefined | Promise<string | undefined>);

/** An item's counts by counter, or `hidden`. */
export type Counts = Record<string, number | true>;

/** Counts and errors by `type:id`. */
export interface Update {
  counts: Record<string, Counts>;
  errors?: Record<string, { error: string; detail: string }>;
  /** In a stream: true while some of the watched counts are older than the tier guarantees. */
  stale?: boolean;
}

export interface Reactions extends Update {
  mine?: Record<string, string[]>;
  /** With `lenient`: the items that have counts but no entry in `mine`, because of an outage. Ask again. */
  mine_unknown?: string[];
  /** The items that take no new reactions, as `type:id`. */
  locked?: string[];
  /** With `likers`: user ids by `type:id`, newest first. An item has no entry if the viewer may not list its likers. */
  likers?: Record<string, string[]>;
  /** The items that have counts but no entry in `likers`, because of an outage. */
  likers_unknown?: string[];
  groups: Record<string, string>;
  /** What each counter adds to the score of its group. */
  weights?: Record<string, number>;
}

export interface ReadOptions {
  /** Returns the counts during an outage even if none of the viewer's own reactions are known. */
  lenient?: boolean;
  /** How many of each item's latest likers to read, up to 3. They are those of the counter `likes`. */
  likers?: number;
}

/** One item in the result of the server entry's `reactions`. */
export interface ItemReactions {
  item: Item;
  /** Counts and scores. It is empty if they are hidden, and after an error without `mineUnknown`. */
  counts: Record<string, number>;
  mine: string[];
  /** Present if an outage hides the viewer's own reactions. `error` is then set, and `counts` is valid. */
  mineUnknown?: true;
  hidden: boolean;
  /** Present if the item takes no new reactions. */
  locked?: true;
  /** With `likers`: user ids, newest first. Absent if the viewer may not list them, for example while signed out. */
  likers?: string[];
  /** Present if an outage hides the likers. It does not set `error`. */
  likersUnknown?: true;
  /** `not_found` if the viewer may not see the item. */
  error?: { error: string; detail: string };
}

export interface Written {
  count?: number;
  hidden?: true;
}

/** The result of a like, a save or another reaction, or of its removal. */
export interface Reacted extends Written {
  /** `superseded`: the write has waited and lost to the user's later click, so the opposite state is stored. */
  status:
    | ("liked" | "already_liked" | "unliked" | "not_liked")
    | ("saved" | "already_saved" | "unsaved" | "not_saved")
    | ("accepted" | "superseded");
  /** The stored state. The counter `saves` has `user_saved` instead. */
  user_liked?: boolean;
  user_saved?: boolean;
  /** Absent from tier 3 on, and if the write was only accepted. */
  changed?: boolean;
}

export interface CallOptions {
  /** Ends the call and closes its connection. The call then throws the code `aborted`. */
  signal?: AbortSignal;
}

export interface ViewOptions {
  /** `views`, or a configured tally. */
  counter?: string;
  /** A UUID. Each item counts it once, so the call is then safe to repeat. */
  eventId?: string;
}

export interface ShareOptions {
  /** A UUID. The item counts it once, so the call is then safe to repeat. */
  eventId?: string;
}

/** One item in the result of `views`. */
export interface Viewed extends Written {
  item: Item;
  /** Set if this item failed: `not_found` if the viewer may not see it. */
  error?: { error: string; detail: string };
}

export interface TopOptions {
  /** A counter, or a group with a score. */
  counter?: string;
  window?: "all" | "1h" | "24h" | "7d" | "30d" | "365d";
  order?: "count" | "trending";
  limit?: number;
  offset?: number;
  owner_id?: string;
  /** Another name for `owner_id`. */
  owner?: string;
  topic?: string;
}

export interface Top {
  items: { item_id: string; item_type: string; count: number }[];
  since?: string;
}

export interface HistoryOptions {
  /** A counter, or a group with a score. */
  counter?: string;
  /** Up to 365; default 30. */
  days?: number;
}

export interface History {
  /** Days in UTC, oldest first. It is empty if the counts are hidden. */
  days: { date: string; count: number }[];
  hidden?: true;
}

export interface FollowedLikers {
  /** User ids by item id. */
  likers: Record<string, string[]>;
  partial: boolean;
}

/** A user's sums by counter. */
export interface Totals {
  user_id: string;
  /** The user's likes, saves and other reactions, except those of hidden and deleted items. */
  given: Record<string, number>;
  /** The counts of the user's live items, except those with hidden counts. */
  received: Record<string, number>;
  /** The hidden counts. Show them only to this user. */
  received_hidden: Record<string, number>;
}

export interface Change {
  id: string;
  edge_id: string;
  user_id: string | null;
  item_id: string;
  item_type: string;
  counter: string;
  action: "like" | "unlike";
  owner_id: string | null;
  count: number | null;
  time: string;
  cause: "request" | "import" | "merge" | "erasure";
  /** True for the user's first like of this item and counter. Absent if an earlier release recorded the change. */
  first?: boolean;
  /** True for an unlike by `likectl retract`. */
  retracted?: boolean;
}

export interface Changes {
  changes: Change[];
  next_cursor: string;
  more: boolean;
}

export class LikeError extends Error {
  /** Whether a write has failed in such a way that it may have been applied. */
  uncertain = false;

  constructor(
    /** The HTTP status, or 0 without a response. */
    readonly status: number,
    readonly code: string,
    detail: string,
    /** Seconds until a retry can help. */
    readonly retryAfter?: number,
  ) {
    super(detail);
    this.name = "LikeError";
  }

  /** Whether repeating the request may help. Repeat a like or an unlike only if the user has not clicked since. */
  get temporary(): boolean {
    return (this.status === 0 && this.code !== "aborted") || this.status >= 500;
  }
}

export const abortError = ({ reason }: AbortSignal) =>
  Object.assign(new LikeError(0, "aborted", `the call's signal has ended it (${reason})`), { cause: reason });

export const mineUnknownError = () =>
  new LikeError(503, "unavailable", "the viewer's own reactions are unknown during an outage; ask again later");

/** Asks for an item's counts even if the viewer's own reactions are unknown. */
export const preferLenient = { Prefer: "handling=lenient" };

export const keyOf = (item: Item) => `${item.type}:${item.id}`;

/** Returns the spelling by which counters are compared: in lower case, and without an emoji's variation selector. */
export const fold = (counter: string) => counter.toLowerCase().replaceAll("\ufe0f", "");

export const foldKeys = <T>(byCounter: Record<string, T>): Record<string, T> =>
  Object.fromEntries(Object.entries(byCounter).map(([counter, value]) => [fold(counter), value]));

/** The most items in one request or stream. */
export const maxItems = 500;

/** The most likers of an item in a feed. */
export const maxLikers = 3;

/** The most views in one request. */
export const maxViews = 100;

/** Returns a random pause that doubles with each failure, up to 30 seconds. */
export const backoff = (failures: number) => Math.min(250 * 2 ** failures, 30_000) * (0.5 + Math.random() / 2);

/** Turns whatever a request threw into a LikeError. Only the page's token function throws anything else. */
export const asError = (cause: unknown) =>
  cause instanceof LikeError ? cause : new LikeError(0, "token", String(cause));

export function headersWith(token: string | undefined, more: Record<string, string> = {}): Headers {
  const headers = new Headers({ "Content-Type": "application/json", ...more });
  if (token) headers.set("Authorization", `Bearer ${token}`);
  return headers;
}
