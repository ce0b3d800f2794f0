/** The visitor's own reactions to one item, as far as the server has confirmed them. */
export declare class Mine {
    #private;
    get complete(): boolean;
    /** Whether the visitor has set a counter; undefined if that is unknown. */
    get(counter: string): boolean | undefined;
    confirm(counter: string, on: boolean): void;
    /** Takes the result of a read. */
    read(counters: string[] | "unknown"): void;
}
