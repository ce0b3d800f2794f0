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
}

export interface Reactions extends Update {
  mine?: Record<string, string[]>;
  groups: Record<string, string>;
}

export interface Written {
  count?: number;
  hidden?: true;
}

export class LikeError extends Error {
  constructor(
    /** The HTTP status, or 0 without a response. */
    readonly status: number,
    readonly code: string,
    detail: string,
  ) {
    super(detail);
  }

  /** Whether repeating the request may help. Repeating a like or an unlike is always safe. */
  get temporary(): boolean {
    return this.status === 0 || this.status >= 500;
  }
}

export const keyOf = (item: Item) => `${item.type}:${item.id}`;

/** The most items in one request or stream. */
export const maxItems = 500;
const maxVersions = 16;
const requestTimeout = 15_000;
/** Three of the server's heartbeats. */
const silence = 45_000;

const wire = (item: Item) => ({ item_type: item.type, item_id: item.id });
const query = (items: Item[], counters?: string[]) => ({ items: items.map(wire), counter_types: counters });

/** Returns a random pause that doubles with each failure, up to 30 seconds. */
export const backoff = (failures: number) => Math.min(250 * 2 ** failures, 30_000) * (0.5 + Math.random() / 2);

/** A client of likectl's HTTP API. Its reads include its own earlier writes. */
export class Client {
  readonly #url: string;
  readonly #token: Token;
  readonly #versions = new Map<string, string>();

  constructor(url: string, token?: Token) {
    this.#url = new URL(url, location.href).href.replace(/\/$/, "");
    this.#token = token;
  }

  async token(): Promise<string | undefined> {
    return (typeof this.#token === "function" ? await this.#token() : this.#token) || undefined;
  }

  /** Likes an item, or takes the like back. */
  set(item: Item, on: boolean, counter = "likes"): Promise<Written> {
    return this.#call(on ? "POST" : "DELETE", "like", { ...wire(item), counter }, [item]);
  }

  /** Counts a view, or an event of a configured tally. */
  view(item: Item, counter = "views"): Promise<Written> {
    return this.#call("POST", "view", { ...wire(item), counter }, []);
  }

  /** Returns the counts of up to 500 items, and the visitor's own reactions. */
  reactions(items: Item[], counters?: string[]): Promise<Reactions> {
    return this.#call("POST", "reactions", query(items, counters), items);
  }

  /**
   * Calls `update` with the current counts of up to 500 items and then with their changes, until the returned
   * function is called. It reconnects by itself, and calls `lost` each time it has to.
   */
  watch(items: Item[], counters: string[], update: (u: Update) => void, lost?: () => void): () => void {
    let socket: WebSocket | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let failures = 0;
    let stopped = false;
    const after = (ms: number, step: () => void) => {
      clearTimeout(timer);
      if (!stopped) timer = setTimeout(step, ms);
    };
    const drop = () => {
      if (socket) socket.onclose = socket.onmessage = null;
      socket?.close();
    };
    const retry = () => {
      drop();
      lost?.();
      after(backoff(failures++), start);
    };
    const connect = async () => {
      const token = await this.token();
      if (stopped) return;
      const protocols = token ? ["likectl", `bearer.${token}`] : ["likectl"];
      const opened = new WebSocket(`${this.#url.replace(/^http/, "ws")}/v1/ws`, protocols);
      socket = opened;
      opened.onopen = () => opened.send(JSON.stringify(query(items, counters)));
      opened.onclose = retry;
      opened.onmessage = (event) => {
        const message: Partial<Update> = JSON.parse(event.data);
        if (!message.counts) return; // it says why the server is about to close
        failures = 0;
        after(silence, retry);
        update({ ...message, counts: message.counts });
      };
      after(silence, retry);
    };
    const start = () => void connect().catch(retry);
    start();
    return () => {
      stopped = true;
      clearTimeout(timer);
      drop();
    };
  }

  /** The version of this client's last write to an item. */
  version(item: Item): string | undefined {
    return this.#versions.get(keyOf(item));
  }

  /** Makes later requests for an item include a write, which may be another client's. */
  remember(item: Item, version: string) {
    this.#versions.delete(keyOf(item));
    this.#versions.set(keyOf(item), version);
    for (const key of [...this.#versions.keys()].slice(0, -maxVersions)) this.#versions.delete(key);
  }

  async #call<T>(method: string, route: string, body: Record<string, unknown>, items: Item[]): Promise<T> {
    const headers = new Headers({ "Content-Type": "application/json" });
    const token = await this.token();
    if (token) headers.set("Authorization", `Bearer ${token}`);
    for (const version of new Set(items.map((item) => this.version(item)))) {
      if (version) headers.append("Like-Min-Version", version);
    }
    // Some gateways drop the body of DELETE.
    const search = method === "DELETE" ? `?${new URLSearchParams(body as Record<string, string>)}` : "";
    let response: Response;
    let answer: T & { error?: string; detail?: string };
    try {
      response = await fetch(`${this.#url}/v1/${route}${search}`, {
        method,
        headers,
        body: search ? null : JSON.stringify(body),
        signal: AbortSignal.timeout(requestTimeout),
        keepalive: route !== "reactions", // a click survives leaving the page
      });
      answer = await response.json();
    } catch (cause) {
      throw new LikeError(0, "network", String(cause));
    }
    if (!response.ok) throw new LikeError(response.status, answer.error ?? "unknown", answer.detail ?? "");
    const version = response.headers.get("Like-Version");
    if (version && items[0]) this.remember(items[0], version);
    return answer;
  }
}
