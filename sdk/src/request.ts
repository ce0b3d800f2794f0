import { LikeError } from "./protocol.js";
import { fetchApi, inBrowser, timeouts, withTimeout } from "./runtime.js";

interface Problem {
  error?: unknown;
  detail?: string;
  retry_after?: number;
}

function parameters(values: object): URLSearchParams {
  const search = new URLSearchParams(); // that of React Native takes no list of pairs
  for (const [name, value] of Object.entries(values)) {
    for (const one of [value ?? []].flat()) search.append(name, String(one));
  }
  return search;
}

/** What to do about an error of the API, by a part of its message. The API cannot know the SDK's terms. */
const advice = Object.entries({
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
  const reads = method === "GET" || url.endsWith("/reactions");
  const send = async (signal: AbortSignal) => {
    const received = await fetchApi(search ? `${url}?${search}` : url, { ...init, method, body, signal });
    return [received, await received.text()] as const;
  };

  let response: Response;
  let text: string;
  try {
    [response, text] = await withTimeout(send, reads ? timeouts.read : timeouts.write, init.signal);
  } catch (thrown) {
    const { digest, cause } = thrown as { digest?: string; cause?: { code?: string } };
    if (digest) throw thrown; // Next.js stops prerendering the page in this way
    const check = `check that likectl runs there${inBrowser ? ", and that http.cors.origins has this page's origin" : ""}`;
    const detail = `no response from ${url} (${cause?.code ?? thrown}); ${check}`;
    throw new LikeError(0, "network", detail.replace(/\/\/[^\s/]+@/g, "//[redacted]@"));
  }
  const answer = parse(text);
  if (!response.ok || !answer) throw refusal(url, response, answer);
  return [answer, response.headers];
}
