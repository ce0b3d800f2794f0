// The items whose writes have outlived a page of this tab. The next page's first read may overtake such a write.
import { type Item, keyOf } from "./protocol.js";
import { timeouts } from "./runtime.js";

const storageKey = "likectl-unsettled";

/** Returns, by item, the time until which its write may still be applied. */
function stored(): [string, number][] {
  try {
    const all: [string, number][] = JSON.parse(sessionStorage.getItem(storageKey) ?? "[]");
    return all.filter(([, until]) => until > Date.now());
  } catch {
    return []; // the browser refuses storage
  }
}

export const unsettledKeys = () => new Set(stored().map(([key]) => key));

export function markUnsettled(item: Item) {
  const all = [...stored(), [keyOf(item), Date.now() + timeouts.write]];
  try {
    sessionStorage.setItem(storageKey, JSON.stringify(all));
  } catch {
    // The next page then trusts its first read.
  }
}
