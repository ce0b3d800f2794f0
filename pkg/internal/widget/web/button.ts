import { LikeError } from "./client";
import type { Entry, View } from "./entry";
import type { Page } from "./page";

const style = new CSSStyleSheet();
style.replaceSync(`
:host { display: inline-flex; align-items: center; gap: .5em; vertical-align: middle }
:host([hidden]) { display: none }
button { display: inline-flex; align-items: center; gap: .4em; min-height: 2.25em; padding: 0 .85em; font: inherit;
  color: inherit; background: none; border: 1px solid #8888; border-radius: 2em; cursor: pointer }
button:focus-visible { outline: 2px solid; outline-offset: 2px }
button[aria-pressed=true] { color: var(--like-color, light-dark(#c4154f, #ff7fa5)); border-color: currentColor;
  box-shadow: inset 0 0 0 1px }
button[aria-disabled=true] { opacity: .5; cursor: default }
svg { width: 1.15em; height: 1.15em; fill: none; stroke: currentColor; stroke-width: 2 }
[aria-pressed=true] svg { fill: currentColor }
[part=count] { font-variant-numeric: tabular-nums }
[part=count]:empty { display: none }
[part=status] { font-size: .85em }
`);

const messages: Record<number, string> = {
  401: "Sign in first.",
  403: "This is not allowed.",
  404: "This is no longer available.",
  429: "Too many clicks. Try again shortly.",
};

function heart(): SVGElement {
  const create = (name: string) => document.createElementNS("http://www.w3.org/2000/svg", name);
  const [svg, path] = [create("svg"), create("path")];
  svg.setAttribute("viewBox", "0 0 24 24");
  path.setAttribute("d", "M12 21l-8-8.2a5.4 5.4 0 0 1 8-7.3 5.4 5.4 0 0 1 8 7.3z");
  svg.append(path);
  return svg;
}

function part<K extends keyof HTMLElementTagNameMap>(tag: K, name: string): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  element.part.add(name);
  return element;
}

/** `<like-button item-type="post" item-id="42">`. Ids and labels are only ever set as text. */
export class LikeButton extends HTMLElement implements View {
  static readonly observedAttributes = ["item-type", "item-id", "counter", "label"];
  static readonly #connected = new Set<LikeButton>();
  static #current: Page;

  /** Moves all buttons to a page, such as that of a visitor who has just signed in. */
  static use(page: Page) {
    LikeButton.#current = page;
    for (const button of LikeButton.#connected) button.#attach();
  }

  readonly #button = part("button", "button");
  readonly #count = part("span", "count");
  readonly #status = part("span", "status");
  #page: Page | undefined;
  #entry: Entry | undefined;

  constructor() {
    super();
    const icon = document.createElement("slot");
    icon.append(heart());
    this.#button.type = "button";
    this.#button.append(icon, this.#count);
    this.#button.addEventListener("click", () => this.#click());
    this.#status.role = "status"; // counts are not announced: a busy page would never stop talking
    const root = this.attachShadow({ mode: "open", delegatesFocus: true });
    root.adoptedStyleSheets = [style];
    root.append(this.#button, this.#status);
  }

  get counter(): string {
    return this.getAttribute("counter") ?? "likes";
  }

  connectedCallback() {
    LikeButton.#connected.add(this);
    this.#attach();
  }

  disconnectedCallback() {
    LikeButton.#connected.delete(this);
    this.#detach();
  }

  attributeChangedCallback() {
    if (LikeButton.#connected.has(this)) this.#attach();
  }

  render() {
    const count = this.#entry?.count(this.counter);
    const label = this.getAttribute("label") ?? "Like";
    const short = new Intl.NumberFormat(undefined, { notation: "compact", roundingMode: "trunc" });
    this.#count.textContent = count === undefined ? "" : short.format(count);
    this.#button.ariaLabel = count === undefined ? label : `${label} ${count.toLocaleString()}`;
    this.#button.ariaPressed = String(this.#entry?.isOn(this.counter) ?? false);
    this.#button.ariaDisabled = String(this.#entry?.state !== "ready");
  }

  failed(error: LikeError) {
    const event = new CustomEvent("like-error", { detail: error, bubbles: true, composed: true, cancelable: true });
    if (this.dispatchEvent(event)) this.#status.textContent = messages[error.status] ?? "Not saved. Try again.";
  }

  #click() {
    const [page, entry] = [this.#page, this.#entry];
    if (!page || entry?.state !== "ready") return;
    this.#status.textContent = "";
    if (page.signedIn) entry.toggle(this.counter);
    else this.failed(new LikeError(401, "unauthorized", "there is no token"));
  }

  #attach() {
    this.#detach();
    const [type, id] = [this.getAttribute("item-type"), this.getAttribute("item-id")];
    this.#page = LikeButton.#current;
    if (type && id) this.#entry = this.#page.add({ type, id }, this);
    this.render();
  }

  #detach() {
    if (this.#entry) this.#page?.remove(this.#entry, this);
    this.#entry = undefined;
  }
}
