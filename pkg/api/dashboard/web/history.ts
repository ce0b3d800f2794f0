import { el, format, formatTime } from "./page";

export interface Day {
  date: string;
  count: number;
}

/** Returns the top of the axis: a round, even number, so that its half is a whole number too. */
function axisTop(peak: number): number {
  const step = 2 * 10 ** Math.max(0, Math.floor(Math.log10(peak / 4)));
  return Math.max(1, Math.ceil(peak / step)) * step;
}

/** A bar chart of one counter's days, with their total, or the count of the day under the pointer. */
function chart(days: Day[]): HTMLElement[] {
  const top = axisTop(Math.max(0, ...days.map((day) => day.count)));
  const total = days.reduce((sum, day) => sum + day.count, 0);
  const figure = el("p.figure");
  const describe = (count = total, when = `in ${days.length} days`) =>
    figure.replaceChildren(el("span", el("b", format(count)), ` ${when}`));
  const bars = days.map(({ date, count }) => {
    const bar = Object.assign(el("div"), { role: "img", title: `${date}: ${format(count)}` });
    bar.style.setProperty("--share", `${count > 0 ? Math.max(2, (100 * count) / top) : 0}%`);
    bar.addEventListener("pointerenter", () => describe(count, `on ${formatTime(date, false)}`));
    bar.addEventListener("pointerleave", () => describe());
    return bar;
  });
  describe();
  const axis = (name: string, labels: string[]) => el(name, ...labels.map((label) => el("span", label)));
  const dates = [days[0], days[days.length >> 1], days.at(-1)].map((day) => (day ? formatTime(day.date, false) : ""));
  const counts = [top, top / 2, 0].map(format);
  return [figure, el("figure.history", axis("p.counts", counts), el("div.bars", ...bars), axis("p.dates", dates))];
}

/** The contents of the card with an item's history. `chosen` is called with each counter that the user selects. */
export function historyCard(
  histories: Map<string, Day[]>,
  first: string | null,
  chosen: (counter: string) => void,
): HTMLElement[] {
  const counter = first && histories.has(first) ? first : ([...histories.keys()][0] ?? "");
  const choice = el("select", ...[...histories.keys()].map((name) => new Option(name, name))) as HTMLSelectElement;
  choice.ariaLabel = "Counter";
  choice.value = counter;
  choice.addEventListener("change", () => chosen(choice.value));

  // The chart's listeners know its days. This attribute makes `fill` replace the whole chart when they change.
  const days = histories.get(counter) ?? [];
  const body = el("div", ...chart(days));
  body.dataset.days = JSON.stringify(days);
  return [el("h3", "Per day (UTC)", choice), body];
}
