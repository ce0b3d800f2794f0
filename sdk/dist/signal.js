// The signal with which a caller of likectl/server ends a call.
import { checkOptions, objectOf, wrong } from "./check.js";
import { abortError } from "./protocol.js";
/** Separates the signal from a call's other options. */
export function splitSignal(options) {
    const { signal, ...rest } = objectOf(options ?? {}, "options", "an object");
    if (signal && typeof signal.addEventListener !== "function")
        throw wrong("signal", "an AbortSignal", signal);
    return [signal, rest];
}
/** Returns the signal of a call that has no other options. */
export function signalOf(call, options) {
    checkOptions(call, options ?? {}, ["signal"]);
    return splitSignal(options ?? {})[0];
}
/** Waits for a step that takes no signal, but throws as soon as the signal ends the call. */
export function unlessAborted(step, signal) {
    if (!signal)
        return step;
    return new Promise((resolve, reject) => {
        const abort = () => reject(abortError(signal));
        if (signal.aborted)
            abort();
        signal.addEventListener("abort", abort);
        step.finally(() => signal.removeEventListener("abort", abort)).then(resolve, reject);
    });
}
/** Waits for some milliseconds, or until the signal ends the call. */
export function pause(ms, signal) {
    return new Promise((resolve) => {
        const end = () => {
            clearTimeout(timer);
            signal?.removeEventListener("abort", end);
            resolve();
        };
        const timer = setTimeout(end, signal?.aborted ? 0 : ms);
        signal?.addEventListener("abort", end);
    });
}
