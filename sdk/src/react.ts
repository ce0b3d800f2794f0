// The entry point likectl/react: hooks, and the elements' types for JSX.
import { type DetailedHTMLProps, type HTMLAttributes, useEffect, useRef, useState } from "react";
import { checkOptions, itemOf, likersOf, listOf, textOf, topParameters, wrong } from "./check.js";
import { page as currentPage, pageListeners } from "./current.js";
import { Entry, type Host } from "./entry.js";
import type { LikeButton, LikeViews } from "./index.js";
import type { Page } from "./page.js";
import {
  asError,
  fold,
  foldKeys,
  type Item,
  keyOf,
  LikeError,
  mineUnknownError,
  type ItemReactions as Rendered,
  type Top,
  type TopOptions,
} from "./protocol.js";

type Props<E> = DetailedHTMLProps<HTMLAttributes<E>, E> & {
  "item-type": string;
  "item-id": string | number;
  counter?: string;
  "onlike-error"?: (event: CustomEvent<LikeError>) => void;
};

declare module "react" {
  namespace JSX {
    interface IntrinsicElements {
      "like-button": Props<LikeButton> & { label?: string };
      "like-views": Props<LikeViews> & { readonly?: boolean };
    }
  }
}

/** Returns the current page. It is undefined in the first render, so that hydration sees the server's markup. */
function usePage(): Page | undefined {
  const [page, setPage] = useState<Page>();
  useEffect(() => {
    const listener = () => setPage(currentPage);
    pageListeners.add(listener);
    listener();
    const warn = () =>
      currentPage || console.warn("likectl: the hooks wait until configure({url}) is called in the browser");
    const timer = setTimeout(warn, 5000);
    return () => {
      clearTimeout(timer);
      pageListeners.delete(listener);
    };
  }, []);
  return page;
}

/** Returns a check's error instead of throwing it, which would unmount the application. */
function attempt<T>(check: () => T): T | LikeError {
  try {
    return check();
  } catch (cause) {
    return asError(cause);
  }
}

export interface ItemReactions<Counter extends string = string> {
  id: string;
  /** `unavailable`: the visitor may not see the item, or it is invalid. `unreachable`: nothing could be loaded yet. */
  state: "loading" | "ready" | "unavailable" | "unreachable";
  /** Counts and scores. One that is hidden or not loaded is undefined. */
  counts: Record<Counter, number | undefined>;
  mine: Record<Counter, boolean>;
  /**
   * True while an outage hides the visitor's own reactions. `mine` then lacks the unknown ones, `state` is `loading`
   * and `error` is set. `counts` is valid, and `toggle` sets an unknown reaction.
   */
  mineUnknown?: boolean;
  /**
   * With the option `likers`: the ids of the latest likers, newest first. Undefined until they are loaded, and if the
   * visitor may not list them. They follow the visitor's own like once the server has confirmed it.
   */
  likers?: string[];
  /** True once a click has waited three seconds for the server, until it is saved or has failed. */
  pending: boolean;
  /** True if the item takes no new reactions. `toggle` then only removes them. */
  locked: boolean;
  /** True once it is known that the visitor has no valid token. Ask them to sign in. */
  signedOut: boolean;
  /** Why the last click or read failed, or why the id or a counter is refused. */
  error: LikeError | undefined;
  /** Sets or removes the visitor's reaction. The result shows at once. */
  toggle(counter: Counter): void;
}

export interface ReactionsOptions {
  /** The result of `reactions` in likectl/server. It is shown, also on the server, until the browser has its own. */
  initial?: readonly Rendered[];
  /** How many of each item's latest likers to read, up to 3. They are those of the counter `likes`. */
  likers?: number;
}

/** Gives an entry that has not loaded yet the result of server-side rendering. */
function seed(entry: Entry, initial: readonly Rendered[]): Entry {
  const known = entry.state === "loading" && initial.find(({ item }) => keyOf(itemOf(item)) === keyOf(entry.item));
  if (!known) return entry;
  const counts = known.hidden ? { hidden: true as const } : foldKeys(known.counts);
  entry.setLikers(known.likers);
  if (known.mineUnknown) entry.loaded(counts, "unknown", known.locked);
  else if (!known.error) entry.loaded(counts, known.mine.map(fold), known.locked);
  else if (known.error.error === "not_found") entry.unavailable();
  return entry;
}

/** One error for all renders, so that effects that depend on it run once. */
const outage = mineUnknownError();

/** The host of the entries that are rendered before there is a page. They are never clicked. */
const noPage = { groups: {}, weights: {} } as Host;

/** Returns the live reactions of items, in their order. All hooks and elements of a page share one request and stream. */
export function useReactions<const Counter extends string>(
  type: string,
  ids: readonly string[],
  counters: readonly Counter[],
  options: ReactionsOptions = {},
): ItemReactions<Counter>[] {
  checkOptions("useReactions", options, ["initial", "likers"]);
  const likers = likersOf(options.likers);
  const initial = listOf(options.initial ?? [], "initial", (one) => one as Rendered);
  const items = listOf(ids, "ids", (id) => attempt(() => itemOf({ type, id })));
  const names = listOf(counters, "counters", textOf).map(fold);
  const page = usePage();
  const [{ entries }, setState] = useState({ entries: new Map<string, Entry>() });
  // Callers pass new arrays in every render.
  const wanted = JSON.stringify([items.filter((item) => !(item instanceof LikeError)), names]);
  const latest = useRef(initial);
  useEffect(() => {
    latest.current = initial;
  });
  useEffect(() => {
    if (!page) return;
    const [items, names]: [Item[], string[]] = JSON.parse(wanted);
    const entries = new Map<string, Entry>();
    const render = () => setState({ entries });
    const views = names.map((counterName) => ({ counterName, likers, render }));
    for (const item of items)
      for (const view of views) entries.set(keyOf(item), seed(page.add(item, view), latest.current));
    render();
    return () => {
      for (const entry of entries.values()) for (const view of views) page.remove(entry, view);
    };
  }, [page, wanted, likers]);

  const each = <T>(value: (counter: string) => T) =>
    Object.fromEntries(counters.map((counter) => [counter, value(fold(counter))])) as Record<Counter, T>;
  // An expired token only means that the visitor is signed out. If the token route fails, that is unknown.
  const pageError = page?.readError ?? (page?.tokenError?.code === "token_expired" ? undefined : page?.tokenError);
  const signedOut = page?.signedIn === false && !page.tokenError?.temporary;
  return items.map((item, i) => {
    const refused = item instanceof LikeError;
    const live = refused ? undefined : entries.get(keyOf(item));
    const entry = refused ? undefined : (live ?? seed(new Entry(item, noPage), initial));
    const mistakes = names.map((name) => (refused ? item : page?.mistakes.of(item, name)));
    const waiting =
      mistakes.length > 0 && mistakes.every(Boolean) ? "unavailable" : page?.readError ? "unreachable" : "loading";
    const state = entry && entry.state !== "loading" ? entry.state : waiting;
    const mineUnknown = entry?.state === "ready" && entry.mineUnknown;
    const errors = [...mistakes, ...names.map((name) => entry?.failure(name)), pageError];
    return {
      id: ids[i] as string,
      state: mineUnknown ? "loading" : state,
      counts: each((counter) => entry?.count(counter)),
      mine: each((counter) => (entry ? entry.isOn(counter) : false)) as Record<Counter, boolean>,
      mineUnknown,
      ...(likers && { likers: entry?.likers(likers) }),
      pending: names.some((name) => entry?.isPending(name)),
      locked: entry?.locked ?? false,
      signedOut,
      error: errors.find(Boolean) ?? (mineUnknown ? outage : undefined),
      toggle(counter) {
        if (live?.takesClicks) live.toggle(fold(textOf(counter, "counter")));
      },
    };
  });
}

export interface TopList {
  items: Top["items"];
  loading: boolean;
  /** Why the last read failed. `items` then has the list from before. */
  error?: LikeError;
}

/** One array for every empty list, so that effects that depend on `items` do not run in each render. */
const none: Top["items"] = [];

export interface TopListOptions extends TopOptions {
  /** The seconds between reads; default 5. */
  refresh?: number;
  /** The result of `top` in likectl/server. It is shown, also on the server, until the browser has its own. */
  initial?: Top["items"];
}

/** Returns the most liked or the trending items, and reads them again every `refresh` seconds. */
export function useTop(type: string, options: TopListOptions = {}): TopList {
  const { refresh = 5, initial } = options;
  const parameters = attempt(() => topParameters(type, options, ["refresh", "initial"]));
  const wanted = parameters instanceof LikeError ? undefined : JSON.stringify(parameters);
  const page = usePage();
  const [list, setList] = useState<{ page: Page; wanted: string; items?: Top["items"]; error?: LikeError }>();
  useEffect(() => {
    if (!page || !wanted) return;
    const { item_type, ...options } = JSON.parse(wanted);
    let timer: ReturnType<typeof setTimeout>;
    let [items, stopped]: [Top["items"] | undefined, boolean] = [undefined, false];
    const read = async () => {
      let error: LikeError | undefined;
      try {
        ({ items } = await page.orPublic((client) => client.top(item_type, options)));
      } catch (cause) {
        error = asError(cause);
      }
      if (stopped) return;
      setList({ page, wanted, items, error });
      timer = setTimeout(read, 1000 * Math.min(Math.max(Number(refresh) || 1, 1), 86_400));
    };
    void read();
    return () => {
      stopped = true;
      clearTimeout(timer);
    };
  }, [page, wanted, refresh]);
  if (parameters instanceof LikeError) return { items: none, loading: false, error: parameters };
  const current = list?.page === page && list?.wanted === wanted ? list : undefined;
  if (initial && !Array.isArray(initial)) throw wrong("initial", "an array", initial);
  return { items: current?.items ?? initial ?? none, loading: !current && !initial, error: current?.error };
}
