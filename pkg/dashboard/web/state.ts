/** The response of /dashboard/state; see dashboard.go. */
export interface State {
  host: string;
  version: string;
  architecture: string;
  tier: number;
  roles: string[];
  region: string;
  data: string;
  mode: number;
  migration: { from: number; to: number; phase: string; work: string; done: number; total: number } | null;
  backends: { name: string; up: boolean; since: string }[];
  peers: { name: string; lag: number | null; diverged: number | null }[];
  findings: Finding[];
  interval_s: number;
  judged_s: number;
  times: number[];
  panels: Panel[];
}

export interface Finding {
  urgent: boolean;
  what: string;
  means: string;
  run: string;
  panel: string;
}

export interface Panel {
  title: string;
  unit: string;
  limit: number;
  from_tier: number;
  series: { label: string; values: (number | null)[] }[];
  total: number | null;
}
