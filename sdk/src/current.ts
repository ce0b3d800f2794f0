import type { Page } from "./page.js";

/** The page that `configure` made last. Elements and hooks share it. */
export let page: Page | undefined;

/** Each is called when the page has been replaced, such as after signing in. */
export const pageListeners = new Set<() => void>();

export function replacePage(next: Page) {
  page?.close();
  page = next;
  for (const listener of pageListeners) listener();
}
