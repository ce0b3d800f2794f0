/** Sends one request to the API, and returns the response's JSON and headers. */
export declare function request<T>(method: string, url: string, fields: object, init: RequestInit): Promise<[T, Headers]>;
