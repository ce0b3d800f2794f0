// The differences between browsers, servers, Cloudflare Workers and React Native.

/** The server answers a write within 25 s, of which it may wait 20 s for its turn. */
export const timeouts = { read: 15_000, write: 30_000 };

export const inBrowser = "document" in globalThis;

/** Its fetch turns the option `cache` into a query parameter, which the API refuses. */
const inReactNative = globalThis.navigator?.product === "ReactNative";

/** Runs a request with a time limit. React Native has no AbortSignal.timeout. */
export async function withTimeout<T>(
  run: (signal: AbortSignal) => Promise<T>,
  timeout = timeouts.read,
  stop?: AbortSignal | null,
): Promise<T> {
  const controller = new AbortController();
  const abort = () => controller.abort();
  stop?.addEventListener("abort", abort);
  const timer = setTimeout(() => controller.abort(new Error("the request timed out")), timeout);
  try {
    return await run(controller.signal);
  } finally {
    clearTimeout(timer);
    stop?.removeEventListener("abort", abort);
  }
}

export async function fetchUncached(url: string, init: RequestInit): Promise<Response> {
  try {
    return await fetch(url, { ...init, cache: "no-store" });
  } catch (error) {
    // Older Cloudflare Workers refuse the option before they send anything. No other failure is safe to repeat.
    if (!/\bcache\b.* not (implemented|supported)|unsupported cache/i.test(String(error))) throw error;
    return fetch(url, init);
  }
}

/** Next.js caches a server's requests unless they opt out. In a browser, that would repeat each CORS preflight. */
export function fetchApi(url: string, init: RequestInit): Promise<Response> {
  return inBrowser || inReactNative ? fetch(url, init) : fetchUncached(url, init);
}

/** A test DOM has no channels, or those of Node.js, which would keep the test's process alive. */
export function openChannel(name: string): BroadcastChannel | undefined {
  const ofBrowser = globalThis.BroadcastChannel && !("unref" in BroadcastChannel.prototype);
  return ofBrowser ? new BroadcastChannel(name) : undefined;
}
