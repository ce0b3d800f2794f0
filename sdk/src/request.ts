import { LikeError } from "./protocol.js";

export const requestTimeout = 15_000;

const inBrowser = "document" in globalThis;
/** Next.js caches a server's requests unless they opt out. In a browser, that would repeat each CORS preflight. */
export const cache = inBrowser ? "default" : "no-store";

interface Problem {
  error?: unknown;
  detail?: string;
  retry_after?: number;
}

const parameters = (values: object) =>
  new URLSearchParams(
    Object.entries(values).flatMap(([name, value]) => [value ?? []].flat().map((one) => [name, String(one)])),
  );

/** What to do about an error of the API, by a part of its message. The API cannot know the SDK's terms. */
const advice = Object.entries({
  "in plain digits": "for other ids, set ids.users or ids.items to text in the server's configuration",
  "nothing at this path": "url must be likectl's address, without /v1",
  "Authorization: Bearer": "this call needs the option token, or tokenUrl in a browser",
});

function refusal(url: string, { status, headers }: Response, problem: Problem | undefined): LikeError {
  if (typeof problem?.error !== "string" || status < 400) {
    const detail = `${url} answered ${status}, but not as likectl does; check the option url, and any proxy in between`;
    return new LikeError(status, "unknown", detail, Number(headers.get("Retry-After")) || undefined);
  }
  const { error, detail = error, retry_after } = problem;
  const next = advice.find(([part]) => String(detail).includes(part))?.[1];
  return new LikeError(status, error, next ? `${detail}; ${next}` : detail, retry_after);
}

function parse(text: string) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Sends one request to the API, and returns the response's JSON and headers. */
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
  let text: string;
  try {
    const signal = AbortSignal.timeout(requestTimeout);
    response = await fetch(search ? `${url}?${search}` : url, { method, body, signal, cache, ...init });
    text = await response.text();
  } catch (thrown) {
    const { digest, cause } = thrown as { digest?: string; cause?: { code?: string } };
    if (digest) throw thrown; // Next.js stops prerendering the page in this way
    const check = `check that likectl runs there${inBrowser ? ", and that http.cors.origins has this page's origin" : ""}`;
    throw new LikeError(0, "network", `no response from ${url} (${cause?.code ?? thrown}); ${check}`);
  }
  const answer = parse(text);
  if (!response.ok || !answer) throw refusal(url, response, answer);
  return [answer, response.headers];
}
