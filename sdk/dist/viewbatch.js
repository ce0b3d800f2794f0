// POST /v1/views, for both clients.
import { checkOptions, invalid, listOf, textOf, wire } from "./check.js";
import { LikeError, maxViews } from "./protocol.js";
/** How long a server without the route gets single views, before it is tried again. */
const singleFor = 60_000;
/** The time until which that holds, by the server's address. */
const singleUntil = new Map();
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
function outcomeOf({ count, hidden, error, detail = "" }) {
    if (error)
        return { error: { error, detail } };
    return hidden ? { hidden } : count === undefined ? {} : { count };
}
export const failedWith = ({ code, message }) => ({ error: { error: code, detail: message } });
/** Returns an outcome for each item. A server without the route gets single views with the same event id. */
export async function sendViews(url, query, post) {
    if (query.items.length === 0)
        return [];
    if (Date.now() < (singleUntil.get(url) ?? 0))
        return sendSingleViews(query, post);
    try {
        const { results } = await post("views", query);
        return results.map(outcomeOf);
    }
    catch (error) {
        if (!(error instanceof LikeError && error.status === 404))
            throw error;
    }
    singleUntil.set(url, Date.now() + singleFor);
    return sendSingleViews(query, post);
}
/** As with a batch, the call fails if all items do, unless one was not found. */
async function sendSingleViews({ items, ...common }, post) {
    const failures = [];
    const send = async (item) => {
        try {
            return outcomeOf(await post("view", { ...item, ...common }));
        }
        catch (error) {
            if (!(error instanceof LikeError))
                throw error;
            if (error.code !== "not_found")
                failures.push(error);
            return failedWith(error);
        }
    };
    const outcomes = await Promise.all(items.map(send));
    if (failures.length === items.length)
        throw failures.find((error) => error.temporary) ?? failures[0];
    return outcomes;
}
