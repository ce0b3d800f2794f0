/** The page that `configure` made last. Elements and hooks share it. */
export let page;
/** Each is called when the page has been replaced, such as after signing in. */
export const pageListeners = new Set();
export function replacePage(next) {
    page?.close();
    page = next;
    for (const listener of pageListeners)
        listener();
}
