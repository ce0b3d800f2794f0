/*! This file contains uPlot. The MIT License (MIT). Copyright (c) 2022 Leon Sorokin

Permission is hereby granted, free of charge, to any person obtaining a copy of this software and associated
documentation files (the "Software"), to deal in the Software without restriction, including without limitation the
rights to use, copy, modify, merge, publish, distribute, sublicense, and/or sell copies of the Software, and to permit
persons to whom the Software is furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all copies or substantial portions of the
Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE
WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR
COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR
OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE. */
import uPlot from "uplot";
import { clock, el, fill, format } from "./page";
import type { Panel, State } from "./state";

const height = 118;
const color = (name: string) => () => getComputedStyle(document.body).getPropertyValue(`--${name}`);
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** A card with a panel's plot and its latest values, or those under the pointer. */
export class Plot {
  private readonly card = el("section.card");
  private readonly figure = el("p.figure");
  private readonly note = el("span");
  private readonly chart: uPlot;

  constructor(
    parent: HTMLElement,
    private panel: Panel,
  ) {
    const frame = el("div.frame");
    this.card.ariaLabel = panel.title;
    this.card.append(el("h3", panel.title, this.note), this.figure, frame);
    parent.append(this.card);
    this.chart = new uPlot(this.options(), [[], ...panel.series.map(() => [])], frame);
    new ResizeObserver(() => this.chart.setSize({ width: frame.clientWidth, height })).observe(frame);
  }

  update(panel: Panel, state: State): void {
    this.panel = panel;
    const finding = state.findings.find((f) => f.panel === panel.title);
    this.card.dataset.level = finding ? (finding.urgent ? "urgent" : "warning") : "";
    this.card.hidden = state.tier < panel.from_tier; // a migration changes the tier of an open page
    this.chart.setData([state.times, ...panel.series.map((s) => s.values)]);
    this.describe();
  }

  private describe(): void {
    const { series, unit, limit } = this.panel;
    const totals = series.flatMap(({ total, label }) => (total == null ? [] : `${format(total)} ${label}`.trim()));
    const pointed = this.chart.cursor.idx;
    const figures = series.map(({ label, values }, i) =>
      el(`span.line${i}`, el("b", format(values.at(pointed ?? -1))), ` ${unit} ${label}`),
    );
    fill(this.figure, ...figures);
    if (pointed != null) this.note.textContent = clock(new Date(1000 * (this.chart.data[0][pointed] ?? 0)));
    else if (totals.length > 0) this.note.textContent = `total ${totals.join(", ")}`;
    else this.note.textContent = limit ? `alert at ${format(limit)} ${unit}` : "";
  }

  private options(): uPlot.Options {
    const axis: uPlot.Axis = { stroke: color("muted"), font: "11px system-ui, sans-serif", ticks: { show: false } };
    return {
      width: 200,
      height,
      padding: [8, 4, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false }, sync: { key: "all" }, points: { show: false } },
      scales: {
        x: { range: (u) => timeRange(Array.from(u.data[0])) },
        y: { range: (_, __, max) => [0, this.panel.unit === "%" && max > 85 ? 100 : (max || 1) * 1.15] },
      },
      axes: [
        {
          ...axis,
          size: 20,
          gap: 4,
          space: 70,
          grid: { show: false },
          values: timeLabels,
        },
        {
          ...axis,
          size: 38,
          space: 24,
          grid: { stroke: color("rule"), width: 1 },
          values: (_, values) => values.map((v) => compact.format(v)),
        },
      ],
      series: [
        {},
        ...this.panel.series.map((_, i) => ({
          stroke: color(`line${i}`),
          fill: i === 0 ? color("area") : undefined,
          width: 1.5,
          // A lone value between gaps has no line.
          points: { show: false, size: 3, filter: (u: uPlot, n: number) => lone(Array.from(u.data[n] ?? [])) },
        })),
      ],
      hooks: { setCursor: [() => this.chart && this.describe()], draw: [(u) => drawLimit(u, this.panel.limit)] },
    };
  }
}

/** Shows at least a minute, so that a short history is not stretched. */
function timeRange(times: number[]): [number, number] {
  const end = times.at(-1) ?? Date.now() / 1000;
  return [Math.min(times[0] ?? end, end - 60), end];
}

/** Leaves out a label that the right edge would cut. */
function timeLabels(u: uPlot, times: number[], _axis: number, _space: number, step: number): string[] {
  const fits = (time: number) => u.valToPos(time, "x") < u.bbox.width / uPlot.pxRatio - 22;
  return times.map((t) => (fits(t) ? clock(new Date(1000 * t)).slice(0, step < 60 ? 8 : 5) : ""));
}

function lone(values: unknown[]): number[] {
  return values.flatMap((v, i) => (v != null && values[i - 1] == null && values[i + 1] == null ? [i] : []));
}

function drawLimit(u: uPlot, limit: number): void {
  const { ctx, bbox } = u;
  const y = u.valToPos(limit, "y", true);
  if (!limit || !(y >= bbox.top)) return;
  ctx.save();
  ctx.strokeStyle = color("warning")();
  ctx.lineWidth = uPlot.pxRatio;
  ctx.setLineDash([4 * uPlot.pxRatio]);
  ctx.beginPath();
  ctx.moveTo(bbox.left, y);
  ctx.lineTo(bbox.left + bbox.width, y);
  ctx.stroke();
  ctx.restore();
}
