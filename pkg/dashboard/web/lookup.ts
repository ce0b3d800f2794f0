import { type Day, historyChart } from "./history";
import { byId, el, format, table } from "./page";

// These types match those of pkg/moderation.
interface Key {
  item_type: string;
  item_id: string;
}

interface Reaction extends Key {
  user_id: string;
  counter: string;
  liked_at: string | null;
}

interface Findings {
  recent: Reaction[];
  partial: boolean;
  counts_equal_edges: boolean | null;
  unchecked?: string;
  differences: (Key & { counter: string; stored: number; edges: number })[];
}

interface Item extends Key, Findings {
  registered: boolean;
  owner_id: string | null;
  visibility?: string;
  state?: string;
  counts_hidden: boolean;
  topic?: string;
  merged_into?: string;
  counters: { counter: string; count: number; days?: Day[] }[];
  no_history?: string;
}

interface User extends Findings {
  user_id: string;
  state: string;
  counters: { counter: string; given: number | null; received: number }[];
}

const kind = byId("kind") as HTMLSelectElement;
const sought = byId("sought") as HTMLInputElement;
const nameOf = (key: Key) => `${key.item_type}:${key.item_id}`;

function link(to: "item" | "user", id: string): HTMLElement {
  const button = el("button.link", id);
  button.addEventListener("click", () => {
    [kind.value, sought.value] = [to, id];
    lookUp();
  });
  return button;
}

function notes({ counts_equal_edges, unchecked, differences, partial }: Findings): HTMLElement[] {
  const all = differences.map((d) =>
    el("p.down", `${d.counter} of ${nameOf(d)}: count ${d.stored}, edges ${d.edges}. Run likectl reconcile.`),
  );
  if (counts_equal_edges) all.push(el("p.up", "Counts equal edges"));
  if (unchecked) all.push(el("p.muted", `Counts were not compared with edges: ${unchecked}.`));
  if (partial) all.push(el("p.muted", "There are too many reactions to read them all, so newer ones may be missing."));
  return all;
}

function recent(all: Reaction[], column: string, cell: (r: Reaction) => HTMLElement): HTMLElement {
  const rows = all.map((r) => [cell(r), r.counter, r.liked_at?.slice(0, 19).replace("T", " ") ?? "unknown"]);
  return rows.length > 0 ? table([column, "Counter", "Time (UTC)"], rows) : el("p.muted", "No reactions.");
}

function showItem(item: Item): HTMLElement[] {
  const about = el("p.muted", item.registered ? `${item.visibility} · ${item.state}` : "not registered");
  if (item.counts_hidden) about.append(" · counts hidden");
  if (item.topic) about.append(` · topic ${item.topic}`);
  if (item.owner_id) about.append(" · owner ", link("user", item.owner_id));
  if (item.merged_into) about.append(" · merged into ", link("item", item.merged_into));
  const counts = item.counters.map((c) => [c.counter, format(c.count)]);
  const likers = recent(item.recent, "Recent users", (r) => link("user", r.user_id));
  const charts = item.counters.flatMap((c) => (c.days ? [historyChart(c.counter, c.days)] : []));
  if (item.no_history) charts.push(el("p.history", `No history: ${item.no_history}.`));
  const columns = el("div.columns", table(["Counter", "Count"], counts), el("div", ...charts), likers);
  return [el("h3", nameOf(item)), about, ...notes(item), columns];
}

function showUser(user: User): HTMLElement[] {
  const counts = user.counters.map((c) => [c.counter, format(c.given), format(c.received)]);
  const items = recent(user.recent, "Recent items", (r) => link("item", nameOf(r)));
  const columns = el("div.columns", table(["Counter", "Given", "Received"], counts), items);
  return [el("h3", `User ${user.user_id}`), el("p.muted", user.state), ...notes(user), columns];
}

async function find(route: string, id: string, signal: AbortSignal): Promise<HTMLElement[]> {
  const response = await fetch(`/admin/v1/${route}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${sessionStorage.getItem("token") ?? ""}`, "Content-Type": "application/json" },
    body: JSON.stringify({ id, limit: 20, days: 30 }),
    signal,
  });
  if (response.status === 401 || response.status === 403) {
    byId("token").focus();
    return [el("p", "Only administrators can look up ids. Paste an admin token under Top 10 items, and try again.")];
  }
  const answer = await response.json();
  if (!response.ok) return [el("p", answer.detail)];
  return route === "item" ? showItem(answer) : showUser(answer);
}

let running = new AbortController();

/** Shows the id in the search field. An empty field closes the result. */
async function lookUp(): Promise<void> {
  running.abort();
  running = new AbortController();
  const [{ signal }, found] = [running, byId("found")];
  found.hidden = !sought.value;
  if (found.hidden) return;
  found.replaceChildren(el("p.muted", "Looking…"));
  const failed = (error: Error) => [el("p", `Not available: ${error.message}`)];
  const parts = await find(kind.value, sought.value, signal).catch(failed);
  if (!signal.aborted) found.replaceChildren(...parts);
}

export function startLookup(): void {
  byId("search").addEventListener("submit", (event) => {
    event.preventDefault();
    lookUp();
  });
  byId("search").addEventListener("input", () => {
    sought.placeholder = kind.value === "item" ? "post:42" : "7";
    if (!sought.value) lookUp();
  });
}
