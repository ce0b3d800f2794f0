import { type Client } from "./client.js";
import { type Counts, type Item, LikeError } from "./protocol.js";
export interface View {
    readonly counterName: string;
    /** Undefined for a view that has no element. */
    readonly onScreen?: boolean;
    /** How many of the latest likers it shows. */
    readonly likers?: number;
    render(): void;
}
/** What an entry needs of its page. */
export interface Host {
    readonly client: Client;
    readonly groups: Record<string, string>;
    readonly weights: Record<string, number>;
    readonly signedIn: boolean | undefined;
    readonly readError: LikeError | undefined;
    load(entry: Entry): void;
    /** Called with the counters that a click decides. */
    clicked(entry: Entry, counters: string[], time: number): void;
    wrote(entry: Entry): void;
    noticeUser(token: string | undefined): void;
}
/** One item, shared by its buttons: what the server has confirmed, and what the visitor has clicked since. */
export declare class Entry {
    #private;
    readonly item: Item;
    readonly host: Host;
    readonly views: Set<View>;
    /** Grows with every write, so that a read from before it is discarded. */
    writes: number;
    state: "loading" | "ready" | "unavailable";
    /** A locked item only lets the visitor withdraw. */
    locked: boolean;
    constructor(item: Item, host: Host);
    get sending(): boolean;
    /** After a failed first read, a click sets the reaction, whatever is stored, and the item is read again. */
    get takesClicks(): boolean;
    /** Whether an outage hides some of the visitor's own reactions. */
    get mineUnknown(): boolean;
    /** The most likers that a view shows. */
    get likersWanted(): number;
    /** Returns up to `limit` likers. They never outnumber the count, which changes before they are read again. */
    likers(limit: number): string[] | undefined;
    /** Takes the likers of a read. Call `loaded` afterwards, which renders them. */
    setLikers(likers: string[] | undefined): void;
    /** Undefined while an outage hides the visitor's reaction. */
    isOn(counter: string): boolean | undefined;
    /** The count or score with the clicks that are not confirmed yet; undefined if it is hidden or unknown. */
    count(counter: string): number | undefined;
    /** The counters that make up a score, with their weights. It is empty if the name is not that of a score. */
    weights(score: string): [string, number][];
    failure(counter: string): LikeError | undefined;
    /** Whether a click on a counter has long been waiting for the server. */
    isPending(counter: string): boolean;
    /** Takes the result of a read. `mine` is undefined for a visitor who is signed out. */
    loaded(counts: Counts, mine: string[] | "unknown" | undefined, locked?: boolean): void;
    /** Takes live counts, or undefined when the stream is lost. */
    live(counts: Counts | undefined): void;
    /** Takes the stream's word on whether its counts lag. */
    setStale(stale: boolean): void;
    unavailable(): void;
    toggle(counter: string): void;
    /** Repeats a failed click. Toggling would not, if that click took back an unconfirmed one. */
    retry(counter: string): void;
    /** Gives up the unconfirmed clicks that a later one in another window has replaced. A retry would undo that one. */
    clickedElsewhere(counters: string[], time: number): void;
    /** Keeps live counts back until they can be expected to include a write. */
    hold(): void;
    render(): void;
}
