import { type Item, type Update } from "./protocol.js";
interface Source {
    readonly url: string;
    token(): Promise<string | undefined>;
}
interface Listener {
    update(update: Update): void;
    lost?(): void;
    /** Called before the first update of each connection. */
    opened?(): void;
}
/** One connection for live counts: a WebSocket, or server-sent events where that fails. It reconnects by itself. */
export declare class Stream {
    #private;
    private readonly source;
    private readonly listener;
    constructor(source: Source, listener: Listener);
    get tokenRefused(): boolean;
    /** Replaces what is watched. */
    watch(items: Item[], counters: string[]): void;
    /** Connects again if the stream is open, with the visitor's current token. */
    renew(): void;
    close(): void;
}
export {};
