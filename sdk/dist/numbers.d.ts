/** The ways to write a count in one language. */
export interface Formats {
    /** As in 1.2K. It never rounds up. */
    compact: Intl.NumberFormat;
    exact: Intl.NumberFormat;
}
/** Returns the formats for an element's `lang`, or for the browser's language if that is missing or invalid. */
export declare function formatsFor(element: Element): Formats;
