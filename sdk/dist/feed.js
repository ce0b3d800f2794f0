// Turns a response of /v1/reactions into the result of `reactions` in likectl/server.
import { itemOf } from "./check.js";
import { fold, keyOf, mineUnknownError } from "./protocol.js";
function unknownMine() {
    const { code, message } = mineUnknownError();
    return { mineUnknown: true, error: { error: code, detail: message } };
}
/** Returns each item's part of a response, with the counters spelled as the caller did. */
export function pageOf(answer, items, counters, lenient = false) {
    const spell = (name) => counters?.find((asked) => fold(asked) === fold(name)) ?? name;
    const page = items.map((item) => {
        const key = keyOf(itemOf(item));
        const { hidden, ...counts } = answer.counts[key] ?? {};
        const likers = answer.likers?.[key];
        return {
            item,
            counts: Object.fromEntries(Object.entries(counts).map(([name, n]) => [spell(name), Number(n)])),
            mine: answer.mine?.[key]?.map(spell) ?? [],
            hidden: hidden === true,
            ...(answer.locked?.includes(key) && { locked: true }),
            ...(likers && { likers }),
            ...(answer.likers_unknown?.includes(key) && { likersUnknown: true }),
            error: answer.errors?.[key],
            ...(answer.mine_unknown?.includes(key) && unknownMine()),
        };
    });
    // Callers rely on a call to fail if all its items do, and would take an empty `mine` for "not liked".
    const allFailed = page.every(({ error }) => error) && page.some(({ mineUnknown }) => mineUnknown);
    if (allFailed && !lenient)
        throw mineUnknownError();
    return page;
}
