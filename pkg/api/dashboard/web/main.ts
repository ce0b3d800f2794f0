import "./locale";
import { showHotItems } from "./hot";
import { startLookup } from "./lookup";
import { byId, clock, el, fill, format, get, table } from "./page";
import { Plot } from "./plot";
import type { Finding, Note, State } from "./state";
import { setDataFolder } from "./token";

const modes = ["", "normal", "writes delayed", "edges unavailable", "no database", "no database, no cache"];
const plots = new Map<string, Plot>();

const allIsWell: Note = { what: "All is well", means: "Every backend is up, and no alert threshold is crossed." };

const sentence = (text: string) => text.replace(/^./, (c) => c.toUpperCase()).replace(/[^.]$/, "$&.");
const describe = ({ what, means }: Note) => [el("h2", what), el("p", sentence(means))];

function showFindings(findings: Omit<Finding, "panel">[]): void {
  const parts = findings.flatMap((f) => [...describe(f), el("code", f.run)]);
  showBanner(findings[0]?.urgent ? "urgent" : "warning", parts);
}

function showBanner(level: "ok" | "unknown" | "warning" | "urgent", parts: HTMLElement[]): void {
  byId("verdict").dataset.level = level;
  document.title = `${parts[0]?.textContent} · likectl`;
  fill(byId("verdict"), ...parts);
}

function showVerdict({ findings, notes }: State): void {
  if (findings.length > 0) showFindings(findings);
  else if (notes.length > 0) showBanner("unknown", notes.flatMap(describe));
  else showBanner("ok", describe(allIsWell));
}

function showBackends({ mode, backends }: State): void {
  const rows = backends.map((b) => [
    b.substitute ? el("span", b.name, " ", el("small.muted", "substitute")) : b.name,
    b.up ? el("span.up", "up") : el("span.down", "down"),
    new Date(b.since).toLocaleString("en-GB", { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit" }),
  ]);
  fill(
    byId("backends"),
    el("h3", `Mode ${mode}`, el("span", modes[mode] ?? "")),
    table(["Backend", "", "Since"], rows),
  );
}

function showMigration({ migration: m }: State): void {
  byId("migration").hidden = !m;
  if (!m) return;
  const parts = [el("h3", "Migration", el("span", m.phase)), el("p.figure", el("b", `Tier ${m.from} → ${m.to}`))];
  if (m.work) parts.push(el("p.muted", `${m.work}: ${format(m.done)}${m.total ? ` of about ${format(m.total)}` : ""}`));
  if (m.total) parts.push(Object.assign(document.createElement("progress"), { max: m.total, value: m.done }));
  if (m.waiting) parts.push(el("p.muted", sentence(m.waiting)));
  fill(byId("migration"), ...parts);
}

function showRegions({ region, peers }: State): void {
  byId("regions").hidden = peers.length === 0;
  const rows = peers.map((p, i) => [
    p.name + (i === 0 ? " (home)" : ""),
    p.name === region ? "here" : p.lag == null ? "–" : `${format(p.lag)} s`,
    format(p.diverged),
  ]);
  fill(byId("regions"), el("h3", "Regions"), table(["Region", "Lag", "Diverged"], rows));
}

function showWindows({ times: [first], interval_s, judged_s }: State): void {
  const since = clock(first ? new Date(1000 * (first - interval_s)) : new Date());
  const windows = [`Banner: last ${judged_s} s`, `Figures: last ${interval_s} s`, `Plots and totals: since ${since}`];
  byId("windows").textContent = [...windows, "Likes include saves and votes"].join(" · ");
}

function show(state: State): void {
  const about = [`Tier ${state.tier}: ${state.architecture}`, state.host, state.roles.join(", "), state.version];
  byId("instance").textContent = about.join("  ·  ");
  setDataFolder(state.data);
  showVerdict(state);
  showWindows(state);
  showBackends(state);
  showMigration(state);
  showRegions(state);
  for (const panel of state.panels) {
    const plot = plots.get(panel.title) ?? new Plot(byId("panels"), panel);
    plots.set(panel.title, plot);
    plot.update(panel, state);
  }
}

let latest: State | undefined;
let seen = new Date();

async function refresh(): Promise<void> {
  const state = await get<State>("/dashboard/state").catch(() => undefined);
  byId("body").classList.toggle("stale", !state);
  latest = state;
  if (state) {
    seen = new Date();
    show(state);
    return;
  }
  const means = `The figures are from ${clock(seen)}. If you use a tunnel, check that too.`;
  const run = `likectl ready --admin ${location.origin}`;
  showFindings([{ urgent: true, what: "The server does not respond", means, run }]);
}

function repeat(work: () => Promise<void> | undefined): void {
  Promise.resolve(work()).finally(() => setTimeout(repeat, 2000, work));
}

// The hot items have their own loop: their shards come from a database, which may hang.
refresh().finally(() => {
  startLookup();
  repeat(refresh);
  repeat(() => latest && showHotItems(latest));
});
