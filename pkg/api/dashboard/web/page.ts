type Child = Node | string;

export function byId(id: string): HTMLElement {
  const found = document.getElementById(id);
  if (!found) throw new Error(`the page has no #${id}`);
  return found;
}

/** Creates an element from a name such as "p" or "p.muted". Strings become text, never markup. */
export function el(name: string, ...children: Child[]): HTMLElement {
  const [tag = "div", ...classes] = name.split(".");
  const element = document.createElement(tag);
  element.classList.add(...classes);
  element.append(...children);
  return element;
}

/** Changes only the nodes that differ, so that the focus, a selection and a click in progress survive. */
export function fill(parent: Node, ...children: Node[]): void {
  while (parent.childNodes.length > children.length) parent.lastChild?.remove();
  children.forEach((child, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.appendChild(child);
    else if (old.cloneNode().isEqualNode(child.cloneNode())) fill(old, ...child.childNodes);
    else old.replaceWith(child);
  });
}

export function table(head: string[], rows: Child[][]): HTMLElement {
  const row = (cell: string, values: Child[]) => el("tr", ...values.map((value) => el(cell, value)));
  return el("table", row("th", head), ...rows.map((values) => row("td", values)));
}

export function format(value: number | null | undefined): string {
  if (value == null) return "–";
  return value.toLocaleString("en", { maximumFractionDigits: value >= 100 ? 0 : value >= 1 ? 1 : 2 });
}

/** Formats a date or a time of the API, in UTC. The year is left out if it is this one. */
export function formatTime(iso: string, withClock = true): string {
  const time = new Date(iso);
  const year = withClock && time.getUTCFullYear() !== new Date().getUTCFullYear() ? "numeric" : undefined;
  const digits = withClock && !year ? "2-digit" : undefined;
  return time.toLocaleString("en-GB", {
    timeZone: "UTC",
    year,
    month: "short",
    day: "numeric",
    hour: digits,
    minute: digits,
  });
}

/** The fragment of the page's URL. It holds the look-up, and is not sent to the server. */
export const fragment = () => new URLSearchParams(location.hash.slice(1));

export function replaceFragment(values: URLSearchParams): void {
  history.replaceState(null, "", String(values) ? `#${values}` : location.pathname);
}

/** A link to the look-up of an item or a user. A long id is cut short, and shown whole under the pointer. */
export function link(kind: "item" | "user", id: string, text = id): HTMLElement {
  return Object.assign(el("a", text), { href: `#${new URLSearchParams({ [kind]: id })}`, title: id });
}

export const clock = (time: Date) => time.toLocaleTimeString("en-GB");

/** Like `fetch`, but with one message for all the ways in which a request gets no response. */
export const request = (path: string, init: RequestInit) =>
  fetch(path, init).catch(() => Promise.reject(new Error("the server does not respond")));

export async function get<T>(path: string, headers: HeadersInit = {}): Promise<T> {
  const response = await request(path, { headers, signal: AbortSignal.timeout(5000) });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${response.statusText}`, { cause: response.status });
  return response.json();
}
