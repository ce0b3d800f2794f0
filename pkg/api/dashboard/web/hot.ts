import { byId, el, fill, format, get, link, table } from "./page";
import type { State } from "./state";
import { adminToken, setAdminToken, tokenCommand, tokenIsWellFormed } from "./token";

// These types match those of pkg/api/adminapi.
interface Ranked {
  item_type: string;
  item_id: string;
  count: number | null;
}

interface Hot {
  items: (Ranked & { counter: string; per_second: number })[];
  most_liked: Ranked[] | null;
}

interface Sharded {
  counter: number;
  item_type: number;
  item_id: string;
  shards: number;
  item_name?: string;
}

interface Row {
  /** The item, with its counter if that is not likes. */
  name: string;
  item: string;
  count?: number | null;
  rate?: number;
  shards?: number;
}

const counters = ["", "likes", "views", "shares", "saves"];
const headings = { count: "Count", rate: "Writes/s", shards: "Shards" };
const maxRows = 20;

const input = byId("token") as HTMLInputElement;
input.addEventListener("input", () => setAdminToken(input.value));

function rowOf(type: string | number, id: string, counter = "likes"): Row {
  const item = `${type}:${id}`;
  return { item, name: counter === "likes" ? item : `${item} (${counter})` };
}

/** A table of items whose order changes. */
class ItemList {
  #shown: Row[] = [];

  constructor(
    readonly element: HTMLElement,
    readonly empty: string,
  ) {}

  show(rows: Row[], columns: (keyof typeof headings)[]): void {
    const held = this.#held().map(({ name, item }) => rows.find((row) => row.name === name) ?? { name, item });
    const others = rows.filter((row) => !held.some(({ name }) => name === row.name));
    this.#shown = [...held, ...others].slice(0, maxRows);

    const head = ["Item", ...columns.map((column) => headings[column])];
    const cells = this.#shown.map((row) => [link("item", row.item, row.name), ...columns.map((c) => format(row[c]))]);
    const parts = [cells.length > 0 ? table(head, cells) : el("p.muted", this.empty)];
    const outOfOrder = held.some(({ name }, i) => name !== rows[i]?.name);
    if (outOfOrder) parts.push(el("p.muted", "Rows keep their places while you use the list."));
    fill(this.element, ...parts);
  }

  /** The rows that keep their places: those down to the one with the keyboard's focus or the pointer. */
  #held(): Row[] {
    const rows = [...this.element.querySelectorAll("tr:has(td)")];
    const inUse = rows.map((row) => row.matches(":hover, :has(:focus-visible)"));
    return this.#shown.slice(0, inUse.lastIndexOf(true) + 1);
  }
}

const busiest = new ItemList(byId("hot"), "Nothing was written in the last minute.");
const mostLiked = new ItemList(byId("liked"), "No item has a like yet.");

/** Adds the number of shards to the rows, and a row for every other item that has shards. */
async function withShards(rows: Row[], headers: HeadersInit): Promise<Row[]> {
  const { item_types } = await get<{ item_types: Record<string, number> }>("/admin/v1/item_types", headers);
  const sharded = await get<{ counters?: Sharded[] }>("/admin/v1/shards", headers);

  const byName = new Map<string, Row>(rows.map((row) => [row.name, { ...row, shards: 1 }]));
  for (const s of sharded.counters ?? []) {
    const type = Object.keys(item_types).find((t) => item_types[t] === s.item_type) ?? s.item_type;
    const row = rowOf(type, s.item_name ?? s.item_id, counters[s.counter] ?? `counter ${s.counter}`);
    byName.set(row.name, { rate: 0, ...row, ...byName.get(row.name), shards: s.shards });
  }
  return [...byName.values()];
}

async function showLists(tier: number, headers: HeadersInit): Promise<void> {
  const { items, most_liked } = await get<Hot>("/admin/v1/hot", headers);
  const liked = (most_liked ?? []).map((i) => ({ ...rowOf(i.item_type, i.item_id), count: i.count }));
  byId("most-liked").hidden = !most_liked;
  mostLiked.show(liked, ["count"]);

  const rows = items.map((i) => ({ ...rowOf(i.item_type, i.item_id, i.counter), count: i.count, rate: i.per_second }));
  if (tier >= 4) busiest.show(await withShards(rows, headers), ["count", "rate", "shards"]);
  else busiest.show(rows, ["count", "rate"]);
}

function askForToken(why: string): void {
  fill(busiest.element, el("p.muted", why), tokenCommand());
  byId("most-liked").hidden = true;
  input.hidden = false;
}

export async function showHotItems(state: State): Promise<void> {
  const token = adminToken();
  if (!token) return askForToken("Item ids are shown only to administrators.");
  if (!tokenIsWellFormed()) return askForToken("This is not a token.");

  try {
    await showLists(state.tier, { Authorization: `Bearer ${token}` });
    if (document.activeElement === input) busiest.element.focus();
    input.hidden = true;
    input.value = "";
  } catch (error) {
    const { cause, message } = error as Error;
    if (cause === 401 || cause === 403) askForToken("The token was refused: it has expired, or is not an admin token.");
    else for (const list of [busiest, mostLiked]) fill(list.element, el("p.muted", `Not available: ${message}`));
  }
}
