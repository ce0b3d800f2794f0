import { type Day, historyCard } from "./history";
import { byId, clock, el, fill, format, formatTime, fragment, link, replaceFragment, request, table } from "./page";
import { adminToken, setAdminToken, tokenCommand, tokenIsWellFormed } from "./token";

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

/** A look-up is repeated after this pause, or after ten times its duration, since it counts the stored reactions. */
const refreshMs = 2000;
const timeoutMs = 30_000;

const found = byId("found");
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
    draw();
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

  const findings = notes(item);
  const isEmpty = !item.registered && item.counters.every((c) => c.count === 0);
  if (isEmpty) findings.unshift(el("p", `"${item.item_id}" has no reactions. If you expect some, check the id.`));

  const counts = item.counters.map((c) => [c.counter, format(c.count)]);
  return [
    heading(nameOf(item), about, ...findings),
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
    setAdminToken(input.value);
    if (/^[\w-]+\.[\w-]+\.[\w-]+$/.test(input.value.trim())) lookUp();
  });
  const refused = adminToken() ? " The token has expired, or is not an admin token." : "";
  return [el("p", `Only administrators can look up ids.${refused} Paste the output of:`), tokenCommand(), input];
}

/** Builds the cards of a result. The first is its heading. */
type Cards = () => HTMLElement[];

/** The last result, the time at which it was read, and why a later read has failed. */
let shown: { cards: Cards; read?: Date; failure?: string } = { cards: () => [] };

function draw(): void {
  const { cards, read, failure } = shown;
  const parts = cards();
  if (failure) parts[0]?.append(el("p.down", `Not available: ${failure}. Trying again.`));
  if (read) parts[0]?.append(Object.assign(el("p.muted", `As of ${clock(read)}`), { ariaLive: "off" }));
  found.classList.toggle("stale", Boolean(failure));

  // The keyboard stays in the look-up when its token field is replaced.
  const hadFocus = found.contains(document.activeElement);
  fill(found, ...parts);
  const hasPlace = found.contains(document.activeElement) && document.activeElement !== found;
  if (hadFocus && !hasPlace) (found.querySelector("input") ?? found).focus({ preventScroll: true });
}

/** Throws if the server is down or fails. */
async function find(route: string, id: string, signal: AbortSignal): Promise<typeof shown> {
  const refusal = { cards: () => [heading(id, ...askForToken())] };
  if (!tokenIsWellFormed()) return refusal;

  const response = await request(`/admin/v1/${route}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${adminToken()}`, "Content-Type": "application/json" },
    body: JSON.stringify({ id, limit: 20, days: 30 }),
    signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]),
  });
  if (response.status === 401 || response.status === 403) return refusal;

  const answer = await response.json();
  if (response.status >= 500) throw new Error(answer.detail);
  if (!response.ok) return { cards: () => [heading(id, el("p", answer.detail))] };
  return { cards: () => (route === "item" ? showItem(answer) : showUser(answer)), read: new Date() };
}

/** Keeps a result current until the signal aborts. A hidden page pauses. */
async function follow(route: string, id: string, signal: AbortSignal): Promise<void> {
  let tookBefore = 0;
  do {
    const began = performance.now();
    const next = await find(route, id, signal).catch((error: Error) => ({ ...shown, failure: error.message }));
    if (signal.aborted) return;
    shown = next;
    draw();

    // One slow response may be due to a stall of the server, so the faster of the last two counts.
    const took = next.failure ? 0 : performance.now() - began;
    const pause = Math.max(refreshMs, 10 * Math.min(took, tookBefore));
    tookBefore = took;
    await new Promise((resolve) => setTimeout(requestAnimationFrame, pause, resolve));
  } while (!signal.aborted);
}

const showExample = () => {
  sought.placeholder = kind.value === "item" ? "post:42" : "7";
};

let running = new AbortController();

/** Shows the item or user that the URL names, or closes the result. */
function lookUp(): void {
  running.abort();
  running = new AbortController();
  const route = ["item", "user"].find((name) => fragment().get(name));
  const id = (route && fragment().get(route)) ?? "";
  sought.value = id;
  found.hidden = !route;
  if (!route) return;

  kind.value = route;
  showExample();
  shown = { cards: () => [heading(id, el("p.muted", "Looking…"))] };
  draw();
  scrollTo(0, 0);
  void follow(route, id, running.signal);
}

/** Puts the search field into the URL, so that a look-up can be shared, reloaded and gone back to. */
function search(): void {
  const id = sought.value.trim();
  const hash = id ? `#${new URLSearchParams({ [kind.value]: id })}` : "";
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
  addEventListener("hashchange", () => {
    lookUp();
    (found.hidden ? sought : found).focus({ preventScroll: true }); // the keyboard follows a link to its result
  });
  lookUp();
}
