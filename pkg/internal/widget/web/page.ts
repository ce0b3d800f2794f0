import { backoff, type Client, type Item, keyOf, LikeError, maxItems, type Update } from "./client";
import { Entry, type Host, type View } from "./entry";

/** How long buttons are gathered into one request. */
const gather = 20;

/** The items of a page: one request loads them all, and one stream keeps them up to date. */
export class Page implements Host {
  groups: Record<string, string> = {};
  signedIn = false;

  readonly #entries = new Map<string, Entry>();
  readonly #due = new Set<Entry>();
  /** Tells the visitor's other windows of a write. Each reads the item again with its own token. */
  readonly #windows = new BroadcastChannel("likectl");
  #timer: ReturnType<typeof setTimeout> | undefined;
  #failures = 0;
  #watched = "";
  #unwatch: (() => void) | undefined;

  constructor(readonly client: Client) {
    this.#windows.onmessage = ({ data }: MessageEvent<{ item: Item; version?: string }>) => {
      const entry = this.#entries.get(keyOf(data.item));
      if (!entry) return;
      if (data.version) client.remember(entry.item, data.version);
      this.load(entry);
    };
  }

  add(item: Item, view: View): Entry {
    const entry = this.#entries.get(keyOf(item)) ?? new Entry(item, this);
    this.#entries.set(keyOf(item), entry);
    entry.views.add(view);
    this.load(entry);
    return entry;
  }

  remove(entry: Entry, view: View) {
    entry.views.delete(view);
    this.#schedule(gather);
  }

  load(entry: Entry) {
    this.#due.add(entry);
    this.#schedule(gather);
  }

  wrote({ item }: Entry) {
    this.#windows.postMessage({ item, version: this.client.version(item) });
  }

  #schedule(ms: number) {
    this.#timer ??= setTimeout(() => this.#flush(), ms);
  }

  #flush() {
    this.#timer = undefined;
    for (const [key, entry] of this.#entries) if (entry.views.size === 0 && !entry.sending) this.#entries.delete(key);
    const all = [...this.#entries.values()];
    const counters = [...new Set(all.flatMap((entry) => [...entry.views].map((view) => view.counter)))].sort();
    const due = [...this.#due].filter((entry) => entry.views.size > 0);
    this.#due.clear();
    for (let i = 0; i < due.length; i += maxItems) void this.#read(due.slice(i, i + maxItems), counters);
    this.#watch(counters.length > 0 ? all.slice(-maxItems) : [], counters);
  }

  async #read(entries: Entry[], counters: string[]) {
    const writes = entries.map((entry) => entry.writes);
    let again: Entry[] = [];
    try {
      const items = entries.map((entry) => entry.item);
      const answer = await this.client.reactions(items, counters);
      this.groups = answer.groups;
      this.signedIn = answer.mine !== undefined;
      entries.forEach((entry, i) => {
        const key = keyOf(entry.item);
        const counts = answer.counts[key];
        if (answer.errors?.[key]?.error === "not_found") entry.unavailable();
        else if (counts && !entry.sending && entry.writes === writes[i]) entry.loaded(counts, answer.mine?.[key] ?? []);
        else again.push(entry);
      });
    } catch (error) {
      if (error instanceof LikeError && !error.temporary && error.status !== 429) {
        console.error("likectl:", error.message);
        for (const entry of entries) entry.unavailable();
      } else again = entries;
    }
    this.#failures = again.length > 0 ? this.#failures + 1 : 0;
    if (again.length === 0) return;
    setTimeout(() => {
      for (const entry of again) this.load(entry);
    }, backoff(this.#failures));
  }

  #watch(entries: Entry[], counters: string[]) {
    const items = entries.map((entry) => entry.item);
    const watched = JSON.stringify([items, counters]);
    if (watched === this.#watched) return;
    this.#watched = watched;
    const lost = () => {
      for (const entry of this.#entries.values()) entry.live(undefined);
    };
    this.#unwatch?.();
    lost();
    if (items.length > 0) this.#unwatch = this.client.watch(items, counters, (u) => this.#update(u), lost);
  }

  #update({ counts, errors }: Update) {
    for (const [key, values] of Object.entries(counts)) this.#entries.get(key)?.live(values);
    for (const [key, { error }] of Object.entries(errors ?? {})) {
      if (error === "not_found") this.#entries.get(key)?.unavailable();
      else this.#entries.get(key)?.live(undefined);
    }
  }
}
