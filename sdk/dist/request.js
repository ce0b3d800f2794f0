import { abortError, LikeError } from "./protocol.js";
import { fetchApi, inBrowser, timeouts, withTimeout } from "./runtime.js";
function parameters(values) {
    const search = new URLSearchParams(); // that of React Native takes no list of pairs
    for (const [name, value] of Object.entries(values)) {
        for (const one of [value ?? []].flat())
            search.append(name, String(one));
    }
    return search;
}
/** What to do about an error of the API, by a part of its message. The API cannot know the SDK's terms. */
const advice = Object.entries({
    "nothing at this path": "url must be likectl's address, without /v1",
    "Authorization: Bearer": "this call needs the option token, or tokenUrl in a browser",
});
/** The codes of a 5xx with which likectl says that nothing was applied. */
const notApplied = ["unavailable", "overloaded", "fenced", "version_not_reached"];
function uncertain(error) {
    error.uncertain = true;
    error.message += "; the write may have been applied";
    return error;
}
/** Returns the error for a response without a result. */
function refusal(url, response, problem, writes) {
    const { status } = response;
    const isOwn = status >= 500 ? String(problem?.type).startsWith("urn:likectl:") : status >= 400;
    if (!isOwn || typeof problem?.error !== "string")
        return foreignRefusal(url, response, writes);
    const { error, detail = error, retry_after } = problem;
    const next = advice.find(([part]) => String(detail).includes(part))?.[1];
    const refused = new LikeError(status, error, next ? `${detail}; ${next}` : detail, retry_after);
    refused.uncertain = writes && status >= 500 && !notApplied.includes(error);
    return refused;
}
/** Returns the error for a proxy's own response. It may have forwarded a write first, unless its status is 429. */
function foreignRefusal(url, { status, headers }, writes) {
    const failed = status >= 500;
    const check = failed ? "a proxy may have lost likectl's response" : "check the option url, and any proxy in between";
    const detail = `${url} answered ${status}, but not as likectl does; ${check}`;
    const code = failed && writes ? "uncertain" : "unknown";
    const error = new LikeError(status, code, detail, Number(headers.get("Retry-After")) || undefined);
    return writes && status !== 429 ? uncertain(error) : error;
}
function noResponse(url, reason) {
    const check = `check that likectl runs there${inBrowser ? ", and that http.cors.origins has this page's origin" : ""}`;
    const detail = `no response from ${url} (${reason}); ${check}`;
    return new LikeError(0, "network", detail.replace(/\/\/[^\s/]+@/g, "//[redacted]@"));
}
function parse(text) {
    try {
        return JSON.parse(text);
    }
    catch {
        return undefined;
    }
}
/** Sends one request to the API, and returns the response's JSON and headers. */
export async function request(method, url, fields, init) {
    if (init.signal?.aborted)
        throw abortError(init.signal);
    // Some gateways drop the body of DELETE.
    const body = method === "POST" || method === "PUT" ? JSON.stringify(fields) : null;
    const search = body ? "" : String(parameters(fields));
    const reads = method === "GET" || url.endsWith("/reactions");
    const send = async (signal) => {
        const received = await fetchApi(search ? `${url}?${search}` : url, { ...init, method, body, signal });
        return [received, await received.text()];
    };
    let response;
    let text;
    try {
        [response, text] = await withTimeout(send, reads ? timeouts.read : timeouts.write, init.signal);
    }
    catch (thrown) {
        const { digest, cause } = thrown;
        if (digest)
            throw thrown; // Next.js stops prerendering the page in this way
        const error = init.signal?.aborted ? abortError(init.signal) : noResponse(url, cause?.code ?? thrown);
        const unsent = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/.test(cause?.code ?? "");
        throw reads || unsent ? error : uncertain(error);
    }
    const answer = parse(text);
    if (!response.ok || !answer)
        throw refusal(url, response, answer, !reads);
    return [answer, response.headers];
}
