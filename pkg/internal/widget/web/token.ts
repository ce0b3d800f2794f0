import { requestTimeout } from "./request.js";

/** How long a token is reused. Its own expiry is not read, because the visitor's clock may be wrong. */
const reuse = 60_000;

async function fetchToken(url: string): Promise<string | undefined> {
  const response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(requestTimeout) });
  if (response.status === 401 || response.status === 204) return undefined;
  if (!response.ok) throw new Error(`${url}: ${response.status}`);
  return (await response.text()).trim();
}

/** Returns a function that gets the visitor's token from a route of your backend, at most once a minute. */
export function tokenFrom(url: string): () => Promise<string | undefined> {
  let token: Promise<string | undefined>;
  let fetched = 0;
  return () => {
    if (Math.abs(Date.now() - fetched) >= reuse) {
      [token, fetched] = [fetchToken(url), Date.now()];
      token.catch(() => {
        fetched = 0;
      });
    }
    return token;
  };
}
