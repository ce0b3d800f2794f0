import type { Client } from "./client.js";
import { Mine } from "./mine.js";
import { asError, backoff, type Counts, type Item, LikeError } from "./protocol.js";

/** How long live counts may lack a write: the longest lag that a tier allows. */
const lag = 3000;
const attempts = 3;

export interface View {
  readonly counterName: string;
  render(): void;
}

/** What an entry needs of its page. */
export interface Host {
  readonly client: Client;
  readonly groups: Record<string, string>;
  readonly weights: Record<string, number>;
  readonly signedIn: boolean | undefined;
  load(entry: Entry): void;
  wrote(entry: Entry): void;
}

/** Lays live counts over older ones. They may lack a counter that was only just added to the page. */
function merge(older: Counts, live: Counts | undefined): Counts {
  return live && (live.hidden || older.hidden) ? { ...live } : { ...older, ...live };
}

/** What a click adds to a count. After an unknown state it adds nothing, since it may repeat an earlier like. */
const step = (before: boolean | undefined, after: boolean | undefined) =>
  before === undefined ? 0 : Number(after) - Number(before);

/** One item, shared by its buttons: what the server has confirmed, and what the visitor has clicked since. */
export class Entry {
  readonly views = new Set<View>();
  /** Grows with every write, so that a read from before it is discarded. */
  writes = 0;
  state: "loading" | "ready" | "unavailable" = "loading";
  /** A locked item only lets the visitor withdraw. */
  locked = false;

  #counts: Counts = {};
  readonly #mine = new Mine();
  readonly #wanted = new Map<string, boolean>();
  /** The last live counts. They are held back while they may lack the visitor's own write. */
  #live: Counts | undefined;
  #held: ReturnType<typeof setTimeout> | undefined;
  #sending = false;
  /** The last click, if it failed and its message is still true. */
  #failure: { counter: string; on: boolean; error: LikeError } | undefined;

  constructor(
    readonly item: Item,
    readonly host: Host,
  ) {}

  get sending(): boolean {
    return this.#sending;
  }

  /** Whether an outage hides some of the visitor's own reactions. */
  get mineUnknown(): boolean {
    return !this.#mine.complete;
  }

  /** Undefined while an outage hides the visitor's reaction. */
  isOn(counter: string): boolean | undefined {
    return this.#wanted.get(counter) ?? this.#mine.get(counter);
  }

  /** The count or score with the clicks that are not confirmed yet; undefined if it is hidden or unknown. */
  count(counter: string): number | undefined {
    const n = this.#counts[counter];
    if (typeof n !== "number" || this.state !== "ready") return undefined;
    const weights = this.weights(counter);
    if (weights.length > 0) return weights.reduce((sum, [part, weight]) => sum + weight * (this.count(part) ?? 0), 0);
    return Math.max(0, n + step(this.#mine.get(counter), this.isOn(counter)));
  }

  /** The counters that make up a score, with their weights. It is empty if the name is not that of a score. */
  weights(score: string): [string, number][] {
    return Object.entries(this.host.weights).filter(([counter]) => this.host.groups[counter] === score);
  }

  failure(counter: string): LikeError | undefined {
    return this.#failure?.counter === counter ? this.#failure.error : undefined;
  }

  /** Takes the result of a read. `mine` is undefined for a visitor who is signed out. */
  loaded(counts: Counts, mine: string[] | "unknown" | undefined, locked = false) {
    this.locked = locked;
    this.#counts = merge(counts, this.#held ? undefined : this.#live);
    this.#mine.read(mine ?? []);
    if (mine && this.#failure) {
      const { counter, on, error } = this.#failure;
      if (this.#mine.get(counter) === on || error.status === 401 || error.status === 404) this.#failure = undefined;
    }
    this.state = "ready";
    this.render();
  }

  /** Takes live counts, or undefined when the stream is lost. */
  live(counts: Counts | undefined) {
    this.#live = counts;
    if (counts && this.state === "unavailable") this.host.load(this);
    if (counts?.hidden || !(this.#sending || this.#held)) this.#showLive();
  }

  unavailable() {
    this.state = "unavailable";
    this.#live = undefined;
    this.render();
  }

  toggle(counter: string) {
    const on = !this.isOn(counter);
    if (on && this.locked) return;
    if (on) for (const rival of this.#rivals(counter)) this.#wanted.set(rival, false);
    this.#wanted.set(counter, on);
    this.#failure = undefined;
    this.render();
    if (!this.#sending) void this.#send();
  }

  /** Keeps live counts back until they can be expected to include a write. */
  hold() {
    clearTimeout(this.#held);
    this.#held = setTimeout(() => {
      this.#held = undefined;
      if (!this.#sending) this.#showLive();
    }, lag);
  }

  #rivals(counter: string): string[] {
    const { groups } = this.host;
    return Object.keys(groups).filter((other) => other !== counter && groups[other] === groups[counter]);
  }

  /** Sends one request at a time, until the server has what was clicked last. */
  async #send() {
    this.#sending = true;
    this.writes++;
    let doubt = false;
    for (;;) {
      const open = [...this.#wanted].filter(([counter, on]) => on !== this.#mine.get(counter));
      const next = open.find(([, on]) => on) ?? open[0]; // a like also removes its rivals
      if (!next) break;
      try {
        await this.#write(...next);
      } catch (cause) {
        this.#fail(...next, asError(cause));
        doubt = true;
        break;
      }
      this.render();
    }
    this.#wanted.clear();
    this.#sending = false;
    this.writes++;
    this.hold();
    this.render();
    if (doubt) this.host.load(this); // it may have been applied all the same
  }

  #fail(counter: string, on: boolean, error: LikeError) {
    this.#failure = { counter, on, error };
    if (error.status !== 429 || !error.retryAfter) return;
    setTimeout(() => {
      if (this.#failure?.error === error) this.#failure = undefined;
      this.render();
    }, error.retryAfter * 1000);
  }

  async #write(counter: string, on: boolean, attempt = 1): Promise<void> {
    try {
      if (!this.host.signedIn && !(await this.host.client.token())) {
        throw new LikeError(401, "unauthorized", "Sign in first.");
      }
      const { count } = await this.host.client.set(this.item, on, counter);
      if (on) for (const rival of this.#rivals(counter)) this.#confirm(rival, false);
      this.#confirm(counter, on);
      if (count !== undefined) this.#counts[counter] = count;
      this.host.wrote(this);
    } catch (error) {
      if (!(error instanceof LikeError && error.temporary) || attempt === attempts) throw error;
      await new Promise((resolve) => setTimeout(resolve, backoff(attempt)));
      return this.#write(counter, on, attempt + 1);
    }
  }

  #confirm(counter: string, on: boolean) {
    const n = this.#counts[counter];
    if (typeof n === "number") this.#counts[counter] = n + step(this.#mine.get(counter), on);
    this.#mine.confirm(counter, on);
  }

  #showLive() {
    this.#counts = merge(this.#counts, this.#live);
    this.render();
  }

  render() {
    for (const view of this.views) view.render();
  }
}
