import { type Day, historyCard } from "./history";
import { byId, el, format, formatTime, fragment, link, replaceFragment, table } from "./page";

// These types match those of pkg/jobs/moderation.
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
  locked?: boolean;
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

const card = (name: string, ...children: HTMLElement[]) =>
  Object.assign(el("section.card", ...children), { ariaLabel: name });
const titled = (title: string, content: HTMLElement) => card(title, el("h3", title), content);

function heading(title: string, ...about: HTMLElement[]): HTMLElement {
  const close = Object.assign(el("a", "Close"), { href: "#" });
  return el("div.card.heading", el("div", Object.assign(el("h2", title), { title }), close), ...about);
}

function notes({ counts_equal_edges, unchecked, differences, partial }: Findings): HTMLElement[] {
  const all = differences.map((d) => {
    const numbers = `the count is ${format(d.stored)}, but its stored reactions number ${format(d.edges)}`;
    return el("p.down", `${d.counter} of ${nameOf(d)}: ${numbers}. Run likectl reconcile.`);
  });
  if (counts_equal_edges) all.push(el("p.up", "The counts match the stored reactions."));
  if (unchecked) all.push(el("p.muted", `The counts were not checked: ${unchecked.replace("edges", "reactions")}.`));
  if (partial) all.push(el("p.muted", "There are too many reactions to read them all, so newer ones may be missing."));
  return all;
}

function recent(all: Reaction[], column: string, cell: (r: Reaction) => HTMLElement): HTMLElement {
  const time = (iso: string | null) => (iso ? Object.assign(el("span", formatTime(iso)), { title: iso }) : "unknown");
  const rows = all.map((r) => [cell(r), r.counter, time(r.liked_at)]);
  const list = rows.length > 0 ? table([column, "Counter", "Time (UTC)"], rows) : el("p.muted", "There are none.");
  return titled("Latest reactions", el("div.recent", list));
}

function historyOf({ counters, no_history }: Item): HTMLElement {
  const histories = new Map(counters.flatMap((c) => (c.days ? [[c.counter, c.days] as const] : [])));
  const missing = el("p.muted", `No history: ${no_history ?? "every count is 0"}.`);
  if (histories.size === 0) return titled("Per day (UTC)", missing);
  const remember = (counter: string) => {
    const values = fragment();
    values.set("counter", counter);
    replaceFragment(values);
  };
  return card("Per day (UTC)", ...historyCard(histories, fragment().get("counter"), remember));
}

function showItem(item: Item): HTMLElement[] {
  const about = el("p.muted", item.registered ? `${item.visibility} · ${item.state}` : "No owner or visibility is set");
  if (item.counts_hidden) about.append(" · counts hidden");
  if (item.locked) about.append(" · locked");
  if (item.topic) about.append(` · topic ${item.topic}`);
  if (item.owner_id) about.append(" · owner ", link("user", item.owner_id));
  if (item.merged_into) about.append(" · merged into ", link("item", item.merged_into));
  const counts = item.counters.map((c) => [c.counter, format(c.count)]);
  return [
    heading(nameOf(item), about, ...notes(item)),
    titled("Counts", table(["Counter", "Count"], counts)),
    historyOf(item),
    recent(item.recent, "User", (r) => link("user", r.user_id)),
  ];
}

function showUser(user: User): HTMLElement[] {
  const state = user.state === "unknown" ? "No user with this id is stored" : user.state;
  const counts = user.counters.map((c) => [c.counter, format(c.given), format(c.received)]);
  return [
    heading(`User ${user.user_id}`, el("p.muted", state), ...notes(user)),
    titled("Counts", table(["Counter", "Given", "Received"], counts)),
    recent(user.recent, "Item", (r) => link("item", nameOf(r))),
  ];
}

function askForToken(): HTMLElement[] {
  const input = Object.assign(document.createElement("input"), { type: "password", autocomplete: "off" });
  input.ariaLabel = input.placeholder = "Token for the look-up";
  input.addEventListener("input", () => {
    sessionStorage.setItem("token", input.value.trim());
    if (/^[\w-]+\.[\w-]+\.[\w-]+$/.test(input.value.trim())) lookUp();
  });
  const refused = sessionStorage.getItem("token") ? " The token has expired, or is not an admin token." : "";
  const command = el("code", "likectl token --scope admin");
  return [el("p", `Only administrators can look up ids.${refused} Paste the output of:`), command, input];
}

async function find(route: string, id: string, signal: AbortSignal): Promise<HTMLElement[]> {
  const response = await fetch(`/admin/v1/${route}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${sessionStorage.getItem("token") ?? ""}`, "Content-Type": "application/json" },
    body: JSON.stringify({ id, limit: 20, days: 30 }),
    signal,
  });
  if (response.status === 401 || response.status === 403) return [heading(id, ...askForToken())];
  const answer = await response.json();
  if (!response.ok) return [heading(id, el("p", answer.detail))];
  return route === "item" ? showItem(answer) : showUser(answer);
}

const showExample = () => {
  sought.placeholder = kind.value === "item" ? "post:42" : "7";
};

let running = new AbortController();

/** Shows the item or user that the URL names, or closes the result. */
async function lookUp(): Promise<void> {
  running.abort();
  running = new AbortController();
  const [{ signal }, found] = [running, byId("found")];
  const route = ["item", "user"].find((name) => fragment().get(name));
  const id = (route && fragment().get(route)) ?? "";
  sought.value = id;
  found.hidden = !route;
  if (!route) return;
  kind.value = route;
  showExample();
  found.replaceChildren(heading(id, el("p.muted", "Looking…")));
  scrollTo(0, 0);
  const failed = (error: Error) => [heading(id, el("p", `Not available: ${error.message}`))];
  const parts = await find(route, id, signal).catch(failed);
  if (!signal.aborted) found.replaceChildren(...parts);
}

/** Puts the search field into the URL, so that a look-up can be shared, reloaded and gone back to. */
function search(): void {
  const hash = sought.value ? `#${new URLSearchParams({ [kind.value]: sought.value })}` : "";
  if (hash !== location.hash) history.pushState(null, "", location.pathname + hash);
  lookUp();
}

export function startLookup(): void {
  byId("search").addEventListener("submit", (event) => {
    event.preventDefault();
    search();
  });
  kind.addEventListener("input", showExample);
  sought.addEventListener("input", () => sought.value || search());
  addEventListener("hashchange", lookUp);
  lookUp();
}
