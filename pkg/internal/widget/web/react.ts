// The entry point likectl/react: hooks, and the elements' types for JSX.
import { type DetailedHTMLProps, type HTMLAttributes, useEffect, useState } from "react";
import { page as currentPage, pageListeners } from "./current.js";
import type { Entry } from "./entry.js";
import type { LikeButton, LikeViews } from "./index.js";
import type { Page } from "./page.js";
import { asError, fold, keyOf, type LikeError, type Top, type TopOptions } from "./protocol.js";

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
    return () => void pageListeners.delete(listener);
  }, []);
  return page;
}

export interface ItemReactions<Counter extends string = string> {
  id: string;
  state: "loading" | "ready" | "unavailable";
  /** Counts and scores. One that is hidden or not loaded is undefined. */
  counts: Record<Counter, number | undefined>;
  mine: Record<Counter, boolean>;
  /** Why the last click failed, or why the server refuses the id or a counter. */
  error: LikeError | undefined;
  /** Sets or removes the visitor's reaction. The result shows at once. */
  toggle(counter: Counter): void;
}

/** Returns the live reactions of items, in their order. All hooks and elements of a page share one request and stream. */
export function useReactions<const Counter extends string>(
  type: string,
  ids: readonly string[],
  counters: readonly Counter[],
): ItemReactions<Counter>[] {
  const page = usePage();
  const [{ entries }, setState] = useState({ entries: new Map<string, Entry>() });
  const wanted = JSON.stringify([ids, counters]); // callers pass new arrays in every render
  useEffect(() => {
    if (!page) return;
    const [ids, counters]: [string[], string[]] = JSON.parse(wanted);
    const entries = new Map<string, Entry>();
    const render = () => setState({ entries });
    const views = counters.map((counter) => ({ counterName: fold(counter), render }));
    for (const id of ids) for (const view of views) entries.set(keyOf({ type, id }), page.add({ type, id }, view));
    render();
    return () => {
      for (const entry of entries.values()) for (const view of views) page.remove(entry, view);
    };
  }, [page, type, wanted]);

  const each = <T>(value: (counter: string) => T) =>
    Object.fromEntries(counters.map((counter) => [counter, value(fold(counter))])) as Record<Counter, T>;
  return ids.map((id) => {
    const entry = entries.get(keyOf({ type, id }));
    const errors = counters.map(fold).map((c) => page?.mistakes.of({ type, id }, c) ?? entry?.failure(c));
    return {
      id,
      state: entry?.state ?? "loading",
      counts: each((counter) => entry?.count(counter)),
      mine: each((counter) => entry?.isOn(counter) ?? false),
      error: errors.find(Boolean),
      toggle(counter) {
        if (entry?.state === "ready") entry.toggle(fold(counter));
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

/** Returns the most liked or the trending items, and reads them again every `refresh` seconds. */
export function useTop(type: string, options: TopOptions & { refresh?: number } = {}): TopList {
  const { counter, window, order, limit, offset, owner_id, topic, refresh = 5 } = options;
  const page = usePage();
  const [list, setList] = useState<TopList>({ items: [], loading: true });
  useEffect(() => {
    if (!page) return;
    let timer: ReturnType<typeof setTimeout>;
    let stopped = false;
    const read = async () => {
      const result = await page
        .orPublic((client) => client.top(type, { counter, window, order, limit, offset, owner_id, topic }))
        .catch((cause) => ({ error: asError(cause) }));
      if (stopped) return;
      setList(({ items }) => ({ items, loading: false, ...result }));
      timer = setTimeout(read, 1000 * Math.min(Math.max(refresh, 1), 86_400));
    };
    setList({ items: [], loading: true });
    void read();
    return () => {
      stopped = true;
      clearTimeout(timer);
    };
  }, [page, type, counter, window, order, limit, offset, owner_id, topic, refresh]);
  return list;
}
