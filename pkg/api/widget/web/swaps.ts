import { isTracked, readMark, type Visitor } from "./visitor.js";

/** Any response may have signed the visitor out, however little it replaces. Its tag, if it has one, is read later. */
const responses = [
  "turbo:before-fetch-response",
  "turbo:before-stream-render",
  "htmx:beforeOnLoad",
  "htmx:after:request",
];

/** Tells the visitor of every script tag that arrives or leaves without a page load. */
export function followSwaps(visitor: Visitor) {
  followDocument(visitor);
  followTurbo(visitor);
  followHtmx(visitor);
  for (const name of responses) on(name, () => visitor.recheckToken());
  addEventListener("pageshow", ({ persisted }) => {
    if (persisted) visitor.distrustToken();
  });
}

function on<Detail>(name: string, listener: (detail: Detail) => void) {
  addEventListener(name, (event) => listener((event as CustomEvent<Detail>).detail), { capture: true });
}

function followDocument(visitor: Visitor) {
  const tokens = ["data-token", "data-token-url"];
  const observer = new MutationObserver((changes) => {
    for (const { target, attributeName } of changes) {
      if (target instanceof HTMLScriptElement && tokens.includes(attributeName ?? "")) target.removeAttribute(readMark);
    }
    visitor.readNewTags();
  });
  observer.observe(document, { subtree: true, childList: true, attributeFilter: [readMark, ...tokens] });
}

function followTurbo(visitor: Visitor) {
  // Turbo never removes a script from the head, so an earlier page's tag would pass for that of the next.
  on("turbo:visit", () => {
    for (const tag of visitor.tags()) {
      if (tag.closest("head") && !isTracked(tag)) tag.remove();
    }
  });
  on("turbo:render", () => {
    if (document.documentElement.hasAttribute("data-turbo-preview")) return; // the page itself is on its way
    visitor.readNewTags();
    const arrived = visitor.currentTags().filter((tag) => !tag.closest("[data-turbo-permanent]"));
    if (arrived.length === 0) visitor.distrustToken();
  });
}

/** htmx drops the head of a response, so the tag is read from the response's text. */
function followHtmx(visitor: Visitor) {
  let replacesTag = false;
  const before = (html: string, target: unknown) => {
    const hasTag = visitor.readResponse(html);
    const holdsTag = target instanceof Node && visitor.tags().some((tag) => target.contains(tag));
    if (!hasTag && (holdsTag || target === document.body)) replacesTag = true;
  };
  const after = () => {
    if (replacesTag) visitor.distrustToken();
    replacesTag = false;
  };
  on<{ serverResponse: string; target: unknown }>("htmx:beforeSwap", (swap) =>
    before(swap.serverResponse, swap.target),
  );
  on("htmx:afterSwap", after);
  on("htmx:historyRestore", () => visitor.distrustToken());
  // The names from htmx 4 on, which keeps no snapshots.
  on<{ ctx: { text: string; target: unknown } }>("htmx:before:swap", ({ ctx }) => before(ctx.text, ctx.target));
  on("htmx:after:swap", after);
}
