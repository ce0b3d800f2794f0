// Checks of the SDK's arguments. JavaScript turns any value into text, so a mistake would otherwise become an id.
import { type Item, LikeError, maxLikers } from "./protocol.js";

export const invalid = (detail: string) => new LikeError(400, "invalid", `${detail}; nothing was sent`);

export const isPromise = (value: unknown) => typeof (value as PromiseLike<unknown> | undefined)?.then === "function";

/** Returns the error for an argument that is not of the wanted kind. */
export function wrong(name: string, want: string, value: unknown): LikeError {
  if (isPromise(value)) return invalid(`${name} is a promise: add await`);
  if (value === undefined || value === null || value === "") return invalid(`${name} is missing`);
  const kind = Array.isArray(value) ? "an array" : typeof value === "object" ? "an object" : `a ${typeof value}`;
  return invalid(`${name} must be ${want}, but is ${kind}`);
}

/** Returns the text of an object that has one, such as an ObjectId or a URL. A database row has none. */
function ownText(value: { toJSON?(): unknown }): string | undefined {
  if (isPromise(value) || Array.isArray(value) || ArrayBuffer.isView(value) || value instanceof Error) return;
  const json = typeof value.toJSON === "function" ? value.toJSON() : undefined;
  if (typeof json === "string") return json;
  const text = typeof value.toString === "function" ? String(value) : undefined;
  return text && !/^(\{|\[object )/.test(text) ? text : undefined;
}

/** Returns an id, a counter or another name as text. */
export function textOf(value: unknown, name: string): string {
  if (typeof value === "number" && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) {
    throw invalid(`${name} is ${value}, which is not an exact number: pass it as a string`);
  }
  const plain = ["string", "number", "bigint"].includes(typeof value) ? String(value) : undefined;
  const text = value && typeof value === "object" ? ownText(value) : plain;
  if (!text) throw wrong(name, "a string or a number", value);
  if (/^\[object \w+\]$/.test(text)) throw invalid(`${name} is "${text}": add await, or pass the object's id`);
  return text;
}

/** Returns a user's id. Sessions often have 0 or false for a visitor who is signed out, so those are no ids. */
export const userOf = (value: unknown, name = "user") => textOf(value || undefined, name);

export function objectOf(value: unknown, name: string, want: string): Record<string, unknown> {
  if (!value || typeof value !== "object" || Array.isArray(value) || isPromise(value)) throw wrong(name, want, value);
  return value as Record<string, unknown>;
}

/** Also accepts the API's spelling, which top lists and changes have. A change's `id` is not its item's. */
export function itemOf(value: unknown, name = "item"): Item {
  const item = objectOf(value, name, "{type, id}");
  const [type, id] = "type" in item || !("item_type" in item) ? [item.type, item.id] : [item.item_type, item.item_id];
  return { type: textOf(type, `${name}.type`), id: textOf(id, `${name}.id`) };
}

export function listOf<T>(value: unknown, name: string, each: (value: unknown, name: string) => T): T[] {
  if (!Array.isArray(value)) throw wrong(name, "an array", value);
  return Array.from(value, (one, i) => each(one, `${name}[${i}]`));
}

/** Returns the API's fields for an item. */
export function wire(item: unknown, name?: string) {
  const { type, id } = itemOf(item, name);
  return { item_type: type, item_id: id };
}

/** Checks the option `likers`. It returns undefined for 0, because an older server refuses the field. */
export function likersOf(value: unknown): number | undefined {
  if (value === undefined || value === 0) return undefined;
  if (typeof value !== "number") throw wrong("likers", "a number", value);
  if (!Number.isInteger(value) || value < 0 || value > maxLikers) {
    throw invalid(`likers is ${value}, but must be a whole number from 0 to ${maxLikers}`);
  }
  return value;
}

/** Returns the API's fields for a read of several items. */
export const query = (items: unknown, counters?: unknown, likers?: number) => ({
  items: listOf(items, "items", wire),
  counter_types: counters ? listOf(counters, "counters", textOf) : undefined,
  likers,
});

const warned = new Set<string>();

/** Warns once of each option that a call does not have. */
export function checkOptions(call: string, options: unknown, known: string[]) {
  for (const name of Object.keys(objectOf(options, `the options of ${call}`, "an object"))) {
    const warning = `likectl: ${call} ignores the unknown option ${name}; it has ${known.join(", ")}`;
    if (known.includes(name) || warned.has(warning)) continue;
    warned.add(warning);
    console.warn(warning);
  }
}

/** Returns the known options that are set, as query parameters. `local` names options that are not sent. */
export function parametersOf(
  call: string,
  options: unknown,
  known: string[],
  local: string[] = [],
): Record<string, string> {
  checkOptions(call, options ?? {}, [...known, ...local]);
  const set = Object.entries(options ?? {}).filter(([name, value]) => known.includes(name) && (value ?? null) !== null);
  const text = (value: unknown, name: string) =>
    Array.isArray(value) && /^(counter|cause)s?$/.test(name) ? listOf(value, name, textOf).join() : textOf(value, name);
  return Object.fromEntries(set.map(([name, value]) => [name, value === "" ? "" : text(value, name)]));
}

export function topParameters(type: unknown, options: unknown, local?: string[]) {
  const known = ["counter", "window", "order", "limit", "offset", "owner_id", "owner", "topic", "user_id"];
  const { owner, ...rest } = parametersOf("top", options, known, local);
  return { ...(owner !== undefined && { owner_id: owner }), ...rest, item_type: textOf(type, "type") };
}

export const historyParameters = (item: unknown, options: unknown) => ({
  ...parametersOf("history", options, ["counter", "days", "user_id"]),
  ...wire(item),
});

export const followedParameters = (type: unknown, ids: unknown, counter: unknown) => ({
  item_type: textOf(type, "type"),
  item_ids: listOf(ids, "ids", textOf),
  counter: textOf(counter, "counter"),
});

export const shareFields = (item: unknown, options: unknown) => ({
  event_id: parametersOf("share", options, ["eventId"]).eventId,
  ...wire(item),
});
