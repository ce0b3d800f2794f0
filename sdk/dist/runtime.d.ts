/** The server answers a write within 25 s, of which it may wait 20 s for its turn. */
export declare const timeouts: {
    read: number;
    write: number;
};
export declare const inBrowser: boolean;
/** Runs a request with a time limit. React Native has no AbortSignal.timeout. */
export declare function withTimeout<T>(run: (signal: AbortSignal) => Promise<T>, timeout?: number, stop?: AbortSignal | null): Promise<T>;
export declare function fetchUncached(url: string, init: RequestInit): Promise<Response>;
/** Next.js caches a server's requests unless they opt out. In a browser, that would repeat each CORS preflight. */
export declare function fetchApi(url: string, init: RequestInit): Promise<Response>;
/** A test DOM has no channels, or those of Node.js, which would keep the test's process alive. */
export declare function openChannel(name: string): BroadcastChannel | undefined;
