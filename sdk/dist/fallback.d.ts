interface Owner {
    /** Tries a WebSocket beside the events, until the signal ends it. */
    probe(signal: AbortSignal): void;
    /** Called once, when newer streams need the connection. */
    displaced(): void;
}
/** The time for which a stream uses server-sent events. It leaves connections for clicks, and looks for a way back. */
export declare class Fallback {
    #private;
    private readonly owner;
    /** Whether the stream must hang up after each message. */
    displaced: boolean;
    constructor(owner: Owner);
    end(): void;
}
export {};
