/** Grows whenever the visitor may have signed in or out. A token from an earlier session may be another user's. */
export declare let session: number;
/**
 * Each is called when the page is hidden or left, and must send its waiting requests at once. A phone may end a hidden
 * page without another event.
 */
export declare const leaveListeners: Set<(how: "hidden" | "left") => void>;
/** Each is called when the page is shown again or gets the focus, or is restored from the browser's back/forward cache. */
export declare const returnListeners: Set<(how: "shown" | "restored") => void>;
/** It can be called many times, because a browser adds each listener only once. */
export declare function followLifecycle(): void;
/** Waits for some milliseconds, or until the page is hidden or left. */
export declare function pauseUnlessLeaving(ms: number): Promise<void>;
