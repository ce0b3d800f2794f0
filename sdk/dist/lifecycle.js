// The events in a document's life that may end it, or change its visitor.
/** Grows whenever the visitor may have signed in or out. A token from an earlier session may be another user's. */
export let session = 0;
/**
 * Each is called when the page is hidden or left, and must send its waiting requests at once. A phone may end a hidden
 * page without another event.
 */
export const leaveListeners = new Set();
/** Each is called when the page is shown again or gets the focus, or is restored from the browser's back/forward cache. */
export const returnListeners = new Set();
/** Any request of Turbo or htmx may have signed the visitor in or out. */
const swapEvents = [
    "turbo:before-fetch-response",
    "turbo:before-stream-render",
    "turbo:render",
    "htmx:beforeOnLoad",
    "htmx:after:request",
];
/** It can be called many times, because a browser adds each listener only once. */
export function followLifecycle() {
    if (!globalThis.document)
        return;
    for (const name of swapEvents)
        document.addEventListener(name, nextSession, { capture: true });
    document.addEventListener("visibilitychange", onVisibilityChange);
    document.defaultView?.addEventListener("focus", onReturn);
    document.defaultView?.addEventListener("pagehide", onPageHide);
    document.defaultView?.addEventListener("pageshow", onPageShow);
}
function nextSession() {
    session++;
}
function onVisibilityChange() {
    if (document.hidden) {
        for (const listener of leaveListeners)
            listener("hidden");
        return;
    }
    onReturn();
}
function onReturn() {
    nextSession(); // the visitor may have signed out in another tab or window
    for (const listener of returnListeners)
        listener("shown");
}
function onPageHide() {
    for (const listener of leaveListeners)
        listener("left");
}
function onPageShow({ persisted }) {
    if (!persisted)
        return;
    nextSession();
    for (const listener of returnListeners)
        listener("restored");
}
/** Waits for some milliseconds, or until the page is hidden or left. */
export function pauseUnlessLeaving(ms) {
    return new Promise((resolve) => {
        const end = () => {
            leaveListeners.delete(end);
            resolve();
        };
        leaveListeners.add(end);
        setTimeout(end, ms);
    });
}
