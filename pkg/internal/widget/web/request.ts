import { LikeError } from "./protocol.js";

export const requestTimeout = 15_000;

const parameters = (values: object) =>
  new URLSearchParams(
    Object.entries(values).flatMap(([name, value]) => [value ?? []].flat().map((one) => [name, String(one)])),
  );

/** Sends one request to the API, and returns the response's JSON and headers. It throws only LikeError. */
export async function request<T>(
  method: string,
  url: string,
  fields: object,
  init: RequestInit,
): Promise<[T, Headers]> {
  // Some gateways drop the body of DELETE.
  const body = method === "POST" || method === "PUT" ? JSON.stringify(fields) : null;
  const search = body ? "" : String(parameters(fields));
  let response: Response;
  let answer: T & { error?: string; detail?: string; retry_after?: number };
  try {
    const signal = AbortSignal.timeout(requestTimeout);
    response = await fetch(search ? `${url}?${search}` : url, { method, body, signal, ...init });
    answer = await response.json();
  } catch (cause) {
    throw new LikeError(0, "network", String(cause));
  }
  if (!response.ok) {
    throw new LikeError(response.status, answer.error ?? "unknown", answer.detail ?? "", answer.retry_after);
  }
  return [answer, response.headers];
}
