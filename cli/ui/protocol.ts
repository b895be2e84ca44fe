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

export const pageNames = [
  'overview',
  'nodes',
  'node',
  'identities',
  'changes',
  'change',
  'plan',
  'events',
  'services',
] as const;

export type PageName = (typeof pageNames)[number];

export interface Link {
  readonly label: string;
  readonly page: PageName;
  readonly query?: Readonly<Record<string, string>>;
}

/** A condition that needs an operator's attention. */
export interface Banner {
  readonly title: string;
  readonly text: string;
  /** The lines of a hook's output or of another message. */
  readonly output?: readonly string[];
  readonly tone: Tone;
  /** What to do. Backticks enclose commands. */
  readonly advice?: string;
  /** Leads to the page with the remedy. */
  readonly link?: Link;
}

/** As the `reason` of the nodes page, selects the nodes whose last attempt failed for any reason. */
export const anyFailure = 'any';

/** A node state, as in `slipway fleet --state`, with its label. */
export interface StateName {
  readonly key: string;
  readonly label: string;
}

/** A node's health, as in `slipway fleet --health`, with its label. */
export interface HealthName {
  readonly key: string;
  readonly label: string;
}

export interface HealthCounts {
  readonly total: number;
  readonly counts: readonly (HealthName & { readonly count: number })[];
}

/** An option of a filter. */
export type Choice = readonly [value: string, label: string];

export interface FleetHealth extends HealthCounts {
  /** `filter` is the argument of `--profile`. Empty if no node has a profile. */
  readonly profiles: readonly (HealthCounts & { readonly label: string; readonly filter: string })[];
  /** `within` is the argument of `--expires-within`. */
  readonly expiries: readonly { readonly label: string; readonly within: string; readonly count: number }[];
  /** When the next credential expires. Empty if none will. */
  readonly nextExpiry: string;
  /** The codes that nodes have now. */
  readonly findings: readonly Choice[];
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
  /** True while new machines appear, or nodes are being provisioned. */
  readonly isArriving: boolean;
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
  /** The provisioner's address, as the dashboard's server connects to it. */
  readonly address: string;
  readonly caller: { readonly name: string; readonly canOperate: boolean };
  readonly hasNodeKeys: boolean;
  readonly paused: boolean;
  /** The problems of the services. Every page shows them. */
  readonly banners: readonly Banner[];
  /** One item for each cause that needs an operator, except a pause. The most urgent is first. */
  readonly attention: readonly Banner[];
  /** Why `attention` and the counts may be incomplete. */
  readonly gaps: readonly string[];
  readonly pendingMachines: number;
  readonly inProgress: readonly ChangeRow[];
  readonly states: readonly StateName[];
  readonly progress: Progress;
  /** Null if the provisioner has not reported it. */
  readonly health: FleetHealth | null;
  /** The reasons with which nodes' provisioning has failed. */
  readonly reasons: readonly string[];
  readonly refused: { readonly nodes: readonly RefusedNode[]; readonly note: string };
  /** Empty unless the provisioner is part of a cluster. */
  readonly members: readonly Member[];
  readonly status: readonly Fact[];
}

/** A dependency of the provisioner. */
export interface ServiceRow {
  readonly name: string;
  readonly state: TonedText;
  readonly details: readonly string[];
}

export interface Services {
  readonly provisioner: readonly Fact[];
  readonly discovery: readonly ServiceRow[];
  readonly webhooks: readonly ServiceRow[];
  readonly credentials: readonly ServiceRow[];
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
  /** Null for a health that this version does not know. */
  readonly health: HealthName | null;
  /** The most urgent finding. May be empty. */
  readonly detail: string;
  /** True if it came back unconfigured after a confirmation, without an operator's request. */
  readonly returnedUnrequested: boolean;
  readonly profile: string;
  readonly changed: string;
  /** The time until its first credential expires. The text is empty if it has none. */
  readonly expires: TonedText;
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
  /** Warns that the list is unsorted, or that a filter has an unexpected effect. May be empty. */
  readonly note: string;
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
  /** Empty for an update or a renewal, and if the run's events have expired. */
  readonly steps: readonly TimelineStep[];
}

export interface NodeDetails {
  readonly identity: string;
  /** Null if the node has no record. */
  readonly state: StateName | null;
  /** Null, like `explanation`, if the provisioner has not diagnosed the node. */
  readonly health: HealthName | null;
  /** The text of `slipway why`. */
  readonly explanation: {
    readonly verdict: string;
    readonly summary: string;
    readonly details: readonly string[];
    readonly nextSteps: readonly string[];
    readonly otherProblems: readonly string[];
  } | null;
  /** The codes, states and waits behind the health. */
  readonly states: readonly Fact[];
  readonly facts: readonly Fact[];
  readonly key: readonly Fact[];
  readonly configuration: readonly Fact[];
  readonly credentials: readonly Fact[];
  readonly paths: readonly string[];
  /** The node's own facts, with nested names joined by dots. */
  readonly reported: readonly (readonly [name: string, value: string])[];
  /** Says why paths or facts are missing. Empty if none are. */
  readonly deliveryNote: string;
  /** The operators' actions, newest first. */
  readonly activity: readonly EventRow[];
  readonly labels: readonly string[];
  readonly runs: readonly RunTimeline[];
  /** True if a machine with another key was refused under this name in the last hour. */
  readonly mayBePending: boolean;
  readonly actions: readonly NodeAction[];
}

export interface PendingRow {
  readonly identity: string;
  readonly nodeKey: string;
  readonly source: string;
  readonly last: string;
  /** The key that an approval would replace, or an empty string. */
  readonly boundKey: string;
  /** Why the operator must enter the fingerprint. Empty if the name is enough. */
  readonly needsFingerprint: string;
}

export interface BindingRow {
  readonly identity: string;
  readonly state: TonedText;
  readonly nodeKey: string;
  readonly since: string;
  readonly note: string;
  readonly isRetired: boolean;
}

export interface Identities {
  readonly pending: readonly PendingRow[];
  /** Says which pending machines may be missing. Empty if none are. */
  readonly pendingNote: string;
  readonly enrolmentClosed: boolean;
  /** True if that is because the store is new. */
  readonly storeIsNew: boolean;
  readonly bindings: Page<BindingRow>;
}

/** The nodes of a plan that have the same result. The lists are shortened. */
export interface PlanGroup {
  readonly result: TonedText;
  readonly count: number;
  readonly identities: readonly string[];
  readonly profiles: readonly string[];
  readonly paths: readonly { readonly change: TonedText; readonly path: string }[];
  readonly morePaths: number;
  readonly messages: readonly string[];
}

export type PlanView =
  | { readonly state: 'running'; readonly planned: number }
  | {
      readonly state: 'done';
      /** Names this plan in the action that applies it. */
      readonly id: string;
      readonly summary: string;
      readonly totals: readonly (TonedText & { readonly count: number })[];
      readonly groups: readonly PlanGroup[];
      readonly moreGroups: number;
      /** The number of nodes that its rollout would include. */
      readonly selected: number;
      readonly operation: 'update' | 'reprovision';
      /** Why it cannot be applied. Empty if it can. */
      readonly obstacle: string;
      /** Why it should not be applied as it is. May be empty. */
      readonly warning: string;
    };

/** A change, or a rollout that no change has started. */
export interface ChangeRow {
  readonly id: string;
  readonly title: string;
  readonly result: TonedText;
  readonly isUndone: boolean;
  readonly started: string;
  readonly by: string;
  /** Its first paths on nodes. May be empty. */
  readonly paths: string;
  /** The command that undoes it, if it has failed, its content is still served, and an undo would help. */
  readonly neededUndo: string;
  /** A line for its rollout, and one for its waiting machines, if it has them. */
  readonly totals: readonly string[];
  /** A sentence about what it waits for. May be empty. */
  readonly waiting: string;
  /** The parts of its progress bar. */
  readonly parts: readonly { readonly tone: Tone | 'empty'; readonly count: number }[];
  /** The share of its nodes that have a result, from 0 to 100. */
  readonly percent: number;
}

export interface ResultRow {
  readonly identity: string;
  readonly result: TonedText;
  readonly detail: string;
  /** The lines of the hook's output. */
  readonly output: readonly string[];
}

export interface ResultList {
  readonly rows: readonly ResultRow[];
  readonly more: number;
}

export interface NodeGroup {
  readonly title: string;
  readonly note: string;
  readonly names: readonly string[];
  readonly more: number;
}

export interface ChangeDetails extends ChangeRow {
  /** The ID of the rollout to which `next` applies. */
  readonly rollout: string;
  readonly next: 'stop' | 'cancel' | 'resume' | 'plan' | 'none';
  /** Say why it stopped, and whether new machines still receive a profile that failed. */
  readonly notes: readonly string[];
  /** The ID of its undo. May be empty. */
  readonly undoneBy: string;
  /** Empty if it cannot be undone. */
  readonly undoCommand: string;
  /** Empty unless it is an undo. */
  readonly withdrawn: readonly Pick<ChangeRow, 'id' | 'title'>[];
  /** Its paths on nodes, and its files in the profiles. */
  readonly edits: readonly Fact[];
  readonly failures: ResultList;
  /** The absent, updated, frozen and unfrozen nodes. */
  readonly groups: readonly NodeGroup[];
  readonly skipped: ResultList;
  /** A count of nodes for each reason. */
  readonly leftOut: readonly string[];
  readonly facts: readonly Fact[];
}

/** An event, or a notice about missing events. */
export interface EventRow {
  readonly key: string;
  readonly time: string;
  readonly type: TonedText;
  readonly identity: string;
  readonly details: string;
}

/** The events in the dashboard's live list. @limit commands The oldest leaves the list, and stays in the history. */
export const liveEventRows = 200;

/** One server-sent event. */
export type LiveMessage =
  | { readonly kind: 'overview'; readonly overview: Overview }
  | { readonly kind: 'unavailable'; readonly message: string }
  | { readonly kind: 'samples'; readonly samples: readonly Sample[] }
  | { readonly kind: 'eventTypes'; readonly types: readonly (readonly [name: string, label: string])[] }
  /** Newest first. The first such message replaces the list, and later ones extend it. */
  | { readonly kind: 'events'; readonly rows: readonly EventRow[]; readonly first: boolean }
  | { readonly kind: 'eventsFailed'; readonly message: string };

export type NodeAction = 'retry' | 'update' | 'reprovision' | 'retire' | 'forget';

export const rolloutOperations = ['update', 'provision', 'reprovision', 'restart'] as const;

/**
 * The nodes that you select individually in the dashboard, or approve or retire there at once.
 * @limit commands The request is rejected.
 */
export const maxNamedNodes = 1000;

export type Selection = { readonly identities: readonly string[] } | SavedSelection;

/** The nodes that matched the filters when the user selected them all. The server keeps their names. */
export interface SavedSelection {
  readonly id: string;
  readonly count: number;
}

/** A selection, or the nodes that match a query of the nodes page. */
export type ExportRequest = Selection | { readonly query: string };

export interface Machine {
  readonly identity: string;
  readonly nodeKey: string;
}

export interface Pace {
  readonly batchSize: number;
  readonly maxFailures: number;
}

export type ActionRequest =
  | { readonly action: 'pause' | 'resume'; readonly message: string }
  | { readonly action: 'retry' | 'reprovision' | 'forget'; readonly identity: string }
  | { readonly action: 'approve'; readonly machines: readonly Machine[] }
  /** `fingerprint` is the operator's input, and `boundKey` the key that the operator has agreed to replace. */
  | ({ readonly action: 'verify'; readonly fingerprint: string; readonly boundKey: string } & Machine)
  | { readonly action: 'retire'; readonly selection: Selection }
  | ({
      readonly action: 'roll';
      readonly operation: (typeof rolloutOperations)[number];
      readonly selection: Selection;
    } & Pace)
  | ({ readonly action: 'apply'; readonly plan: string } & Pace)
  | { readonly action: 'stop-rollout' | 'resume-rollout'; readonly id: string }
  | { readonly action: 'test-webhook'; readonly name: string }
  | { readonly action: 'open-enrolment' };

/** The result of an action, and the body of every error response. */
export interface Notice {
  readonly message: string;
  /** The ID of the rollout that the action started. */
  readonly rollout?: string;
}
