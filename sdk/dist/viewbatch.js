// POST /v1/views, for both clients.
import { checkOptions, invalid, listOf, textOf, wire } from "./check.js";
import { maxViews } from "./protocol.js";
/** Returns a version 7 UUID, whose order keeps the server's index compact. Pages on plain HTTP lack randomUUID. */
export function newEventId() {
    const bytes = Uint8Array.from({ length: 19 }, () => Math.random() * 256); // for React Native, which has no crypto
    globalThis.crypto?.getRandomValues?.(bytes);
    const random = Array.from(bytes, (byte) => (byte % 16).toString(16)).join("");
    const time = Date.now().toString(16).padStart(12, "0");
    return `${time.slice(0, 8)}-${time.slice(8)}-7${random.slice(0, 3)}-8${random.slice(3, 6)}-${random.slice(7)}`;
}
/** Checks the arguments of `views`, and returns the API's fields. */
export function viewsQuery(items, options) {
    checkOptions("views", options, ["counter", "eventId"]);
    const all = listOf(items, "items", wire);
    if (all.length > maxViews)
        throw invalid(`items has ${all.length} entries, but a call takes up to ${maxViews}`);
    const counter = textOf(options.counter ?? "views", "counter");
    return { items: all, counter, event_id: textOf(options.eventId ?? newEventId(), "eventId") };
}
export function outcomeOf({ count, hidden, error, detail = "" }) {
    if (error)
        return { error: { error, detail } };
    return hidden ? { hidden } : count === undefined ? {} : { count };
}
export const failedWith = ({ code, message }) => ({ error: { error: code, detail: message } });
/** Returns an outcome for each item. */
export async function sendViews(query, post) {
    if (query.items.length === 0)
        return [];
    const { results } = await post("views", query);
    return results.map(outcomeOf);
}
