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
  migration: Migration | null;
  backends: { name: string; up: boolean; since: string; substitute: boolean }[];
  peers: { name: string; lag: number | null; diverged: number | null }[];
  findings: Finding[];
  notes: Note[];
  interval_s: number;
  judged_s: number;
  times: number[];
  panels: Panel[];
}

interface Migration {
  from: number;
  to: number;
  phase: string;
  work: string;
  done: number;
  total: number;
  waiting: string;
}

export interface Note {
  what: string;
  means: string;
}

export interface Finding extends Note {
  urgent: boolean;
  run: string;
  panel: string;
}

export interface Panel {
  title: string;
  unit: string;
  limit: number;
  from_tier: number;
  series: { label: string; values: (number | null)[]; total: number | null }[];
}
