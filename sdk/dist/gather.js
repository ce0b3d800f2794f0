// Gathers the views of a page's elements into few requests.
import { Client, lastToken } from "./client.js";
import { leaveListeners, pauseUnlessLeaving } from "./lifecycle.js";
import { asError, backoff, LikeError, maxViews } from "./protocol.js";
import { newEventId } from "./viewbatch.js";
/** The first views go soon, so that a server without batches is known before the visitor leaves. */
const firstPause = 50;
const laterPause = 1000;
const attempts = 3;
const statuses = { invalid: 400, not_found: 404, rate_limited: 429, unauthorized: 401 };
let batch;
let pause = firstPause;
/** Counts a view in a moment, together with others. */
export function gather(page, view) {
    if (batch?.page !== page)
        sendGathered();
    batch ??= begin(page);
    batch.views.push(view);
}
function begin(page) {
    const token = tokenBeforeLeaving(page.client);
    token.catch(() => { }); // the request handles it
    const timer = setTimeout(sendGathered, pause);
    pause = laterPause;
    return { page, client: new Client(page.client.url, () => token), views: [], timer };
}
/** Asks for a token, but takes the last one if the visitor leaves first. Views of public items count even without one. */
function tokenBeforeLeaving(client) {
    return new Promise((resolve, reject) => {
        const stopWaiting = (how) => {
            if (client[lastToken] || how === "left")
                resolve(client[lastToken]);
        };
        leaveListeners.add(stopWaiting);
        const asked = client.token().finally(() => leaveListeners.delete(stopWaiting));
        asked.then(resolve, reject);
    });
}
export function sendGathered() {
    const due = batch;
    if (!due)
        return;
    batch = undefined;
    clearTimeout(due.timer);
    for (const counter of new Set(due.views.map((view) => view.counter))) {
        const views = due.views.filter((view) => view.counter === counter);
        for (let i = 0; i < views.length; i += maxViews)
            void deliver(due, counter, views.slice(i, i + maxViews));
    }
}
/** Sends views, and repeats those that failed for the moment. The event id makes that safe. */
async function deliver({ page, client }, counter, views) {
    const options = { counter, eventId: newEventId() };
    let open = views;
    for (let attempt = 1; open.length > 0; attempt++) {
        if (attempt > 1)
            await pauseUnlessLeaving(backoff(attempt));
        const items = open.map((view) => view.item);
        const errors = await page
            .orPublic((sender) => sender.views(items, options), client)
            .then((viewed) => viewed.map(errorOf))
            .catch((cause) => items.map(() => asError(cause)));
        const again = [];
        for (const [i, view] of open.entries()) {
            const error = errors[i];
            if (error?.temporary && attempt < attempts)
                again.push(view);
            else if (error)
                view.failed?.(error);
        }
        open = again;
    }
}
const errorOf = ({ error }) => error && new LikeError(statuses[error.error] ?? 503, error.error, error.detail);
