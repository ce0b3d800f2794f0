export declare const requestTimeout = 15000;
/** Next.js caches a server's requests unless they opt out. In a browser, that would repeat each CORS preflight. */
export declare const cache: string;
/** Sends one request to the API, and returns the response's JSON and headers. */
export declare function request<T>(method: string, url: string, fields: object, init: RequestInit): Promise<[T, Headers]>;
