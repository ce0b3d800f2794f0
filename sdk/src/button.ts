import { page } from "./current.js";
import { ItemElement, part, reflect, sheet } from "./element.js";
import { Message, messageStyle } from "./message.js";
import { formatsFor } from "./numbers.js";
import { LikeError } from "./protocol.js";

const style = sheet(`
button { display: inline-flex; align-items: center; gap: .4em; min-height: 2.25em; padding: 0 .85em; font: inherit;
  color: inherit; background: none; border: 1px solid #8888; border-radius: 2em; cursor: pointer }
button:focus-visible { outline: 2px solid; outline-offset: 2px }
button[aria-pressed=true] { color: var(--like-color, light-dark(#c4154f, #ff7fa5)); border-color: currentColor;
  box-shadow: inset 0 0 0 1px }
button[aria-disabled=true] { opacity: .5; cursor: default }
svg { width: 1.15em; height: 1.15em; fill: none; stroke: currentColor; stroke-width: 2 }
[aria-pressed=true] svg { fill: currentColor }
button[aria-pressed=mixed] { border-style: dashed; border-color: currentColor }
[aria-pressed=mixed] svg { fill: currentColor; fill-opacity: .3; stroke-dasharray: 3 }
@media (forced-colors: active) {
  button[aria-pressed=true] { forced-color-adjust: none; color: HighlightText; background: Highlight; outline-color: CanvasText }
}
[part~=pending] svg { fill-opacity: .3 }
${messageStyle}`);

const messages: Record<number, string> = {
  400: "This button is not set up correctly.",
  401: "Sign in first.",
  403: "This is not allowed.",
  404: "This is no longer available.",
  429: "Too many clicks. Try again shortly.",
};

/** Finds the limits that other visitors may have used up, in the message of a 429. */
const sharedLimit = /\blimit (item|ip|device)\b/;

const retryMessage = "Not saved. Try again.";

function messageFor({ status, message }: LikeError, locked: boolean | undefined): string {
  if (status === 403 && locked) return "This is locked.";
  if (status === 429 && sharedLimit.test(message)) return "It is busy right now. Try again later.";
  return messages[status] ?? retryMessage;
}

function heart(): SVGElement {
  const create = (name: string) => document.createElementNS("http://www.w3.org/2000/svg", name);
  const [svg, path] = [create("svg"), create("path")];
  svg.setAttribute("viewBox", "0 0 24 24");
  path.setAttribute("d", "M12 21l-8-8.2a5.4 5.4 0 0 1 8-7.3 5.4 5.4 0 0 1 8 7.3z");
  svg.append(path);
  return svg;
}

/** Whitespace and the comments that frameworks leave do not replace the heart. */
const isContent = (node: Node) => node instanceof Element || (node instanceof Text && node.data.trim() !== "");

/** `<like-button item-type="post" item-id="42">` toggles a like or another reaction. */
export class LikeButton extends ItemElement {
  static readonly observedAttributes = reflect(this, { counter: "likes", label: "Like" });
  /** The name for screen readers. */
  declare label: string;

  readonly #button = part("button", "button");
  readonly #message = new Message(this); // counts are not announced: a busy page would never stop talking
  readonly #heart = heart();
  /** Why the last click did nothing. */
  #refusal: LikeError | undefined;

  constructor() {
    super(style());
    this.#button.type = "button";
    this.#button.append(this.#heart, document.createElement("slot"), this.number);
    this.#button.addEventListener("click", (event) => {
      event.preventDefault(); // a link around the button is not followed
      this.#press();
    });
    this.#message.element.addEventListener("click", (event) => {
      event.preventDefault();
      if (this.#message.element.textContent === retryMessage) this.entry?.retry(this.counterName);
      else this.#message.dismiss();
    });
    this.addEventListener("click", (event) => {
      // htmx and some routers follow a link even after preventDefault.
      if (event.defaultPrevented && this.closest("a[href]")) event.stopPropagation();
    });
    this.shadowRoot?.append(this.#button, this.#message.element);
    new MutationObserver(() => this.render()).observe(this, { childList: true, characterData: true, subtree: true });
  }

  protected override appeared() {
    super.appeared();
    if (this.#message.element.textContent) this.render();
  }

  #press() {
    this.#message.show(""); // the same answer is shown and announced again
    if (this.#enabled) return this.entry?.toggle(this.counterName);

    this.#refusal = this.#obstacle();
    this.report(this.#refusal);
    this.render();
    if (this.entry) page?.load(this.entry); // the item may have been opened since
  }

  /** Why the button is disabled. Undefined while it loads. */
  #obstacle(): LikeError | undefined {
    if (this.mistake) return this.mistake;
    if (this.entry?.state === "unavailable") return new LikeError(404, "not_found", "the item is not available");
    return this.entry?.locked ? new LikeError(403, "refused", "the item is locked") : undefined;
  }

  protected show(count: number | undefined) {
    this.#heart.style.display = [...this.childNodes].some(isContent) ? "none" : "";
    const pressed = this.entry ? this.entry.isOn(this.counterName) : false;
    const locked = this.entry?.locked;
    const pending = this.entry?.isPending(this.counterName);
    const parts = ["button", pressed === undefined && "unknown", locked && "locked", pending && "pending"];
    const attributes = {
      "aria-label": count === undefined ? this.#name : `${this.#name} ${formatsFor(this).exact.format(count)}`,
      "aria-pressed": String(pressed ?? "mixed"),
      "aria-disabled": String(!this.#enabled),
      part: parts.filter(Boolean).join(" "),
      title: locked ? "Locked" : "",
    };
    for (const [name, value] of Object.entries(attributes)) this.#button.setAttribute(name, value);
    this.#showMessage(pending);
  }

  /** Only a click gets a message. A page in an outage would otherwise be covered with them. */
  #showMessage(pending: boolean | undefined) {
    if (this.#enabled || this.#refusal?.status !== this.#obstacle()?.status) this.#refusal = undefined;
    const error = this.#refusal ?? this.entry?.failure(this.counterName);
    const explanation = error && this.wantsMessage(error) ? messageFor(error, this.entry?.locked) : "";

    this.#message.show(pending ? "Saving…" : explanation);
    this.#message.element.title = this.mistake?.message ?? (error?.status === 400 ? error.message : "");
  }

  /** The name for screen readers. A symbol such as ▲ says less than the counter's name. */
  get #name(): string {
    if (this.hasAttribute("label")) return this.label;
    const content = this.textContent.trim();
    if (/\p{L}/u.test(content)) return content;
    return this.counterName === "likes" ? this.label : this.counter;
  }

  get #enabled(): boolean {
    const { entry } = this;
    return entry?.takesClicks === true && !this.mistake && (!entry.locked || entry.isOn(this.counterName) === true);
  }
}
