// Finds a place on screen for a message.

const controls = `a[href], button, input, select, textarea, label, summary, iframe, audio, video, [contenteditable],
  [onclick], [tabindex="0"], [role=button], [role=link], [popover][role=status]`;
/** The pixels that a message keeps free around itself. */
const gap = 4;
/** How many pixels of distance are as bad as one covered pixel of a control. */
const coverCost = 1000;

interface Span {
  start: number;
  end: number;
}

interface Box {
  x: Span;
  y: Span;
}

const span = (start: number, length: number): Span => ({ start, end: start + length });
const middle = ({ start, end }: Span) => (start + end) / 2;
const shared = (a: Span, b: Span) => Math.max(0, Math.min(a.end, b.end) - Math.max(a.start, b.start));
const overlap = (a: Box, b: Box) => shared(a.x, b.x) * shared(a.y, b.y);

function boxOf(element: Element): Box {
  const { x, y, width, height } = element.getBoundingClientRect();
  return { x: span(x, width), y: span(y, height) };
}

/** The part of the page that zooming and a phone's keyboard leave visible. */
function screenBox(): Box {
  const { offsetLeft = 0, offsetTop = 0, width = innerWidth, height = innerHeight } = visualViewport ?? {};
  return { x: span(offsetLeft, width), y: span(offsetTop, height) };
}

/** Returns the controls and messages of a document, including those in open shadow roots. */
function controlsIn(root: ParentNode): Element[] {
  const hosts = [...root.querySelectorAll("*")].filter((element) => element.shadowRoot);
  return [...root.querySelectorAll(controls), ...hosts.flatMap((host) => controlsIn(host.shadowRoot as ShadowRoot))];
}

/** Returns the places on one axis that are worth a try, nearest first: in line with the anchor, or next to a control. */
function places({ start, end }: Span, anchor: Span, screen: Span, taken: Span[]): Span[] {
  const length = end - start;
  const inLine = middle(anchor) - length / 2;
  const beside = taken.flatMap((other) => [other.end + gap, other.start - gap - length]);
  const onScreen = (at: number) => Math.max(screen.start + gap, Math.min(at, screen.end - gap - length));

  const starts = [...new Set([inLine, ...beside].map(onScreen))];
  starts.sort((a, b) => Math.abs(a - inLine) - Math.abs(b - inLine));
  return starts.map((at) => span(at, length));
}

/** Moves a fixed element to the nearest place where it covers no control. Without one, it covers as little as it can. */
export function placeNear(element: HTMLElement, anchor: Element) {
  element.style.transform = "";
  const [own, near, screen] = [boxOf(element), boxOf(anchor), screenBox()];
  const others = controlsIn(document).filter((control) => control !== element);
  const taken = [near, ...others.map(boxOf).filter((box) => overlap(box, screen) > 0)];
  const along = (axis: keyof Box) => {
    const spans = taken.map((box) => box[axis]);
    return places(own[axis], near[axis], screen[axis], spans);
  };

  const columns = along("x");
  let best = { box: own, cost: Number.POSITIVE_INFINITY };
  for (const y of along("y")) {
    const inRow = taken.filter((box) => shared(box.y, y) > 0);
    for (const x of columns) {
      const distance = Math.hypot(middle(x) - middle(near.x), middle(y) - middle(near.y));
      if (distance >= best.cost) break;
      const covered = inRow.reduce((sum, box) => sum + overlap(box, { x, y }), 0);
      const cost = distance + coverCost * covered;
      if (cost < best.cost) best = { box: { x, y }, cost };
    }
  }

  element.style.transform = `translate(${best.box.x.start - own.x.start}px, ${best.box.y.start - own.y.start}px)`;
}
