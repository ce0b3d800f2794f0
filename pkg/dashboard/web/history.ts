import { el, format } from "./page";

export interface Day {
  date: string;
  count: number;
}

/** A bar chart of a counter's days. Pointing at a bar shows its date and count. */
export function historyChart(counter: string, days: Day[]): HTMLElement {
  const peak = Math.max(...days.map((day) => day.count));
  const bars = days.map(({ date, count }) => {
    const bar = Object.assign(el("div"), { role: "img", title: `${date}: ${format(count)}` });
    bar.style.setProperty("--share", `${count > 0 ? Math.max(2, (100 * count) / peak) : 0}%`);
    return bar;
  });
  const ends = (left = "", right = "") => el("p", el("span", left), el("span", right));
  return el(
    "figure.history",
    ends(`${counter} per day (UTC)`, `peak ${format(peak)}`),
    el("div.bars", ...bars),
    ends(days[0]?.date, days.at(-1)?.date),
  );
}
