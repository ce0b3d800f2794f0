// The API's fields for changes of likes, items, blocks and follows, alone or in a batch.
import { invalid, isPromise, listOf, objectOf, textOf, userOf, wire, wrong } from "./check.js";
export const likeFields = (user, item, counter = "likes") => ({
    user_id: userOf(user),
    ...wire(item),
    counter: textOf(counter, "counter"),
});
/** Refuses an unknown setting: ignoring a misspelled `visibility` would leave the item public. */
export function itemFields(item, settings) {
    if (!settings || typeof settings !== "object" || isPromise(settings))
        throw wrong("settings", "an object", settings);
    const { owner_id, owner = owner_id, locked, ...rest } = settings;
    if (locked !== undefined && typeof locked !== "boolean")
        throw wrong("locked", "true or false", locked);
    const fields = { owner_id: owner ? userOf(owner, "owner") : owner, locked };
    if (owner_id && userOf(owner_id, "owner_id") !== fields.owner_id)
        throw invalid("owner and owner_id differ");
    for (const [name, value] of Object.entries(rest)) {
        if (value === undefined || name === "item_type" || name === "item_id")
            continue;
        if (!["visibility", "state", "counts", "topic"].includes(name)) {
            throw invalid(`setItem has no setting ${name}; it has owner, visibility, state, counts, topic and locked`);
        }
        fields[name] = value && textOf(value, name);
    }
    return { ...fields, ...wire(item) };
}
export const blockFields = (blocker, blocked) => ({
    blocker_id: userOf(blocker, "blocker"),
    blocked_id: userOf(blocked, "blocked"),
});
export const followFields = (follower, followee) => ({
    follower_id: userOf(follower, "follower"),
    followee_id: userOf(followee, "followee"),
});
/** Returns the entries of a batch that adds and removes. It refuses an unknown member, which may be a misspelled `remove`. */
function actions(ops, verb, members, fieldsOf) {
    return listOf(ops, "ops", (value, name) => {
        const { remove = false, ...op } = objectOf(value, name, "an object");
        if (typeof remove !== "boolean")
            throw wrong(`${name}.remove`, "true or false", remove);
        const unknown = Object.keys(op).find((member) => !members.includes(member));
        if (unknown)
            throw invalid(`${name} has the unknown member ${unknown}; it takes ${members.join(", ")} and remove`);
        return { ...fieldsOf(op), action: remove ? `un${verb}` : verb };
    });
}
export const likeOps = (ops) => actions(ops, "like", ["user", "item", "counter"], ({ user, item, counter }) => likeFields(user, item, counter));
export const itemOps = (ops) => listOf(ops, "ops", (value, name) => {
    const { item, ...settings } = objectOf(value, name, "an object");
    return itemFields(item, settings);
});
export const blockOps = (ops) => actions(ops, "block", ["blocker", "item", "blocked"], ({ blocker, item, blocked }) => {
    if (item === undefined)
        return blockFields(blocker, blocked);
    if (blocker !== undefined)
        throw invalid("a block has either blocker or item");
    return { ...wire(item), blocked_id: userOf(blocked, "blocked") };
});
export const followOps = (ops) => actions(ops, "follow", ["follower", "followee"], ({ follower, followee }) => followFields(follower, followee));
