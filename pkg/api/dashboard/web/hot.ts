import { byId, el, fill, format, fragment, get, link, replaceFragment, table } from "./page";
import type { State } from "./state";

interface HotItem {
  counter: string;
  item_type: string;
  item_id: string;
  per_second: number;
}

interface Sharded {
  counter: number;
  item_type: number;
  item_id: string;
  per_second: number;
  shards: number;
  item_name?: string;
}

const counters = ["", "likes", "views", "shares", "saves"];
const input = byId("token") as HTMLInputElement;

// The token lasts as long as the tab, and stays out of the browser's history.
function takeLinkedToken(): void {
  const linked = fragment();
  if (!linked.has("token")) return;
  sessionStorage.setItem("token", linked.get("token") ?? "");
  linked.delete("token");
  replaceFragment(linked);
}
takeLinkedToken();
addEventListener("hashchange", takeLinkedToken);
input.addEventListener("input", () => sessionStorage.setItem("token", input.value.trim()));

function name(counter: string | undefined, type: string | number, id: string): string {
  return `${type}:${id}${counter === "likes" ? "" : ` (${counter})`}`;
}

/** Lists the busiest items of this instance, followed by any other item that has shards. */
async function list(tier: number, headers: HeadersInit): Promise<HTMLElement> {
  const { items } = await get<{ items: HotItem[] }>("/admin/v1/hot", headers);
  const rows = new Map(
    items.map((i) => [
      name(i.counter, i.item_type, i.item_id),
      { item: `${i.item_type}:${i.item_id}`, rate: i.per_second, shards: 1 },
    ]),
  );
  if (tier >= 4) {
    const { item_types } = await get<{ item_types: Record<string, number> }>("/admin/v1/item_types", headers);
    for (const s of (await get<{ counters?: Sharded[] }>("/admin/v1/shards", headers)).counters ?? []) {
      const type = Object.keys(item_types).find((t) => item_types[t] === s.item_type) ?? s.item_type;
      const key = name(counters[s.counter], type, s.item_name ?? s.item_id);
      rows.set(key, { item: `${type}:${s.item_name ?? s.item_id}`, rate: rows.get(key)?.rate ?? 0, shards: s.shards });
    }
  }
  if (rows.size === 0) return el("p.muted", "Nothing was written.");
  const columns = tier >= 4 ? 3 : 2;
  return table(
    ["Item", "Writes/s", "Shards"].slice(0, columns),
    [...rows]
      .slice(0, 20)
      .map(([key, row]) => [link("item", row.item, key), format(row.rate), format(row.shards)].slice(0, columns)),
  );
}

export async function showHotItems(state: State): Promise<void> {
  const token = sessionStorage.getItem("token");
  const ask = (why: string) => {
    fill(byId("hot"), el("p.muted", why), el("code", `likectl token --scope admin --data ${state.data}`));
    input.hidden = false;
  };
  if (!token) return ask("Item ids are shown only to administrators.");
  if (!/^[\w.-]+$/.test(token)) return ask("This is not a token.");
  try {
    fill(byId("hot"), await list(state.tier, { Authorization: `Bearer ${token}` }));
    input.hidden = true;
    input.value = "";
  } catch (error) {
    const { cause, message } = error as Error;
    if (cause === 401 || cause === 403) ask("The token was refused: it has expired, or is not an admin token.");
    else fill(byId("hot"), el("p.muted", `Not available: ${message}`));
  }
}
