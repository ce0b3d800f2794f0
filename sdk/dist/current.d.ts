import type { Page } from "./page.js";
/** The page that `configure` made last. Elements and hooks share it. */
export declare let page: Page | undefined;
/** Each is called when the page has been replaced, such as after signing in. */
export declare const pageListeners: Set<() => void>;
export declare function replacePage(next: Page): void;
