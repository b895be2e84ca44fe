// The JSON that the dashboard's server and page exchange. It is internal: both ship in one package. The server
// formats all text, so the page shows the same wording as the CLI.

/** The meaning of a colour. */
export type Tone = 'good' | 'bad' | 'warning' | 'active' | 'neutral';

export interface TonedText {
  readonly text: string;
  readonly tone: Tone;
}

export interface Fact {
  readonly name: string;
  readonly lines: readonly TonedText[];
}

export interface Banner {
  readonly title: string;
  readonly text: string;
  readonly tone: Tone;
}

/** A node state, as in `slipway fleet --state`, with its label. */
export interface StateName {
  readonly key: string;
  readonly label: string;
}

export interface FailureGroup {
  readonly reason: string;
  readonly count: number;
  readonly meaning: string;
  readonly advice: string;
}

export interface RefusedNode {
  readonly identity: string;
  readonly address: string;
  readonly reason: string;
  readonly message: string;
  readonly count: number;
  readonly last: string;
}

export interface Progress {
  /** Nodes that are confirmed or shut down. */
  readonly done: number;
  readonly total: number;
  /** The estimated finish time, or why there is none. */
  readonly estimate: string;
}

export interface Member {
  readonly name: string;
  readonly address: string;
  readonly state: TonedText;
  /** Empty unless it is up but unhealthy. */
  readonly problem: string;
  /** Its share of the nodes, from 0 to 1. */
  readonly share: number;
}

export interface Overview {
  readonly site: string;
  readonly caller: { readonly name: string; readonly canOperate: boolean };
  readonly paused: boolean;
  readonly banners: readonly Banner[];
  readonly totals: readonly (StateName & { readonly count: number })[];
  readonly progress: Progress;
  readonly failures: readonly FailureGroup[];
  /** Explains why the groups add up to more than the failed nodes. Empty if they do not. */
  readonly failuresNote: string;
  readonly refused: { readonly nodes: readonly RefusedNode[]; readonly note: string };
  /** Empty unless the provisioner is part of a cluster. */
  readonly members: readonly Member[];
  readonly status: readonly Fact[];
}

/** One point of the charts. Values are null while they are unknown. */
export interface Sample {
  /** Unix milliseconds. */
  readonly time: number;
  /** Per second. */
  readonly confirmed: number | null;
  /** Per second. */
  readonly failed: number | null;
  readonly queued: number | null;
  readonly running: number | null;
}

/** The charts cover this period. */
export const chartPeriodMs = 15 * 60_000;

export interface NodeRow {
  readonly identity: string;
  readonly state: StateName;
  readonly reason: string;
  /** The meaning of the last run's result. */
  readonly detail: string;
  /** True if it came back unconfigured after a confirmation, without an operator's request. */
  readonly returnedUnrequested: boolean;
  readonly changed: string;
  readonly address: string;
  readonly callsHome: boolean;
  readonly version: string;
  /** Each as `NAME=VALUE`. */
  readonly labels: readonly string[];
}

export interface Page<Row> {
  readonly rows: readonly Row[];
  /** The token of the next page. Empty on the last page. */
  readonly next: string;
}

export interface NodePage extends Page<NodeRow> {
  /** The number of matching nodes on all pages. */
  readonly total: number;
}

export interface TimelineStep {
  readonly name: string;
  readonly tone: Tone;
  /** The start and length, as fractions of the run. */
  readonly offset: number;
  readonly width: number;
  readonly duration: string;
  readonly attempts: number;
  /** One line for each failed attempt. */
  readonly errors: readonly string[];
}

export interface RunTimeline {
  readonly id: string;
  readonly status: TonedText;
  readonly started: string;
  readonly duration: string;
  readonly notes: readonly string[];
  /** Empty if the run's events have expired. */
  readonly steps: readonly TimelineStep[];
}

export interface NodeDetails {
  readonly identity: string;
  /** Null if the node has no record. */
  readonly state: StateName | null;
  readonly headline: string;
  readonly summary: string;
  readonly activationFailure: { readonly summary: string; readonly output: readonly string[] } | null;
  readonly waits: readonly { readonly heading: string; readonly details: readonly string[] }[];
  /** Empty if there is none, or if a wait includes it. */
  readonly advice: string;
  readonly facts: readonly Fact[];
  readonly labels: readonly string[];
  readonly runs: readonly RunTimeline[];
  readonly actions: readonly NodeAction[];
}

/** An event, or a notice about missing events. */
export interface EventRow {
  readonly key: string;
  readonly time: string;
  readonly type: TonedText;
  readonly identity: string;
  readonly details: string;
}

/** The number of rows in the live list. */
export const liveEventRows = 200;

/** One server-sent event. */
export type LiveMessage =
  | { readonly kind: 'overview'; readonly overview: Overview }
  | { readonly kind: 'unavailable'; readonly message: string }
  | { readonly kind: 'samples'; readonly samples: readonly Sample[] }
  | { readonly kind: 'eventTypes'; readonly types: readonly string[] }
  /** Newest first. The first such message replaces the list, and later ones extend it. */
  | { readonly kind: 'events'; readonly rows: readonly EventRow[]; readonly first: boolean }
  | { readonly kind: 'eventsFailed'; readonly message: string };

export type NodeAction = 'retry' | 'reprovision';

export type ActionRequest =
  | { readonly action: 'pause' | 'resume'; readonly message: string }
  | { readonly action: NodeAction; readonly identity: string };

/** The result of an action, and the body of every error response. */
export interface Notice {
  readonly message: string;
}
