import { type CallOptions } from "./protocol.js";
/** Separates the signal from a call's other options. */
export declare function splitSignal<T extends CallOptions>(options: T): [AbortSignal | undefined, Omit<T, "signal">];
/** Returns the signal of a call that has no other options. */
export declare function signalOf(call: string, options: CallOptions | undefined): AbortSignal | undefined;
/** Waits for a step that takes no signal, but throws as soon as the signal ends the call. */
export declare function unlessAborted<T>(step: Promise<T>, signal: AbortSignal | undefined): Promise<T>;
/** Waits for some milliseconds, or until the signal ends the call. */
export declare function pause(ms: number, signal: AbortSignal | undefined): Promise<void>;
