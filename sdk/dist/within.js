import { wrong } from "./check.js";
import { LikeError } from "./protocol.js";
/** Returns the items without counts if a read is late or meets an outage. A mistake of the caller is still thrown. */
export async function pageWithin(ms, items, read) {
    if (!Number.isFinite(ms) || ms <= 0)
        throw wrong("within", "a number of milliseconds", ms);
    let timer;
    const late = new Promise((_, reject) => {
        timer = setTimeout(() => reject(new LikeError(0, "network", `likectl has not answered within ${ms} ms`)), ms);
    });
    try {
        return await Promise.race([read(), late]);
    }
    catch (cause) {
        const outage = cause instanceof LikeError && (cause.temporary || cause.status === 429);
        if (!outage)
            throw cause;
        const error = { error: "unavailable", detail: cause.message };
        return items.map((item) => ({ item, counts: {}, mine: [], hidden: false, error }));
    }
    finally {
        clearTimeout(timer);
    }
}
