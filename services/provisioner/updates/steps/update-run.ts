// Defines what an update or a renewal adds to a run: its task, its state and its verdicts.

import type { DownloadProgress } from '../../../../shared/model/agent-upgrade.ts';
import { type Identity, parseRunId } from '../../../../shared/model/identity.ts';
import type { Credential } from '../../../../shared/model/installation.ts';
import {
  type RunContext,
  required,
  type StepResult,
  type UpdateState,
  type VerdictResult,
} from '../../cycle/run/run-context.ts';
import type { Deliveries } from '../../model/delivery.ts';
import { type DeliveryMatch, matchDeliveries, type NodeReport } from '../../model/delivery-match.ts';
import type { UpdateRequest } from '../../model/event.ts';
import type { Comparison, Fingerprint } from '../../model/fingerprint.ts';
import type { NodeRecord, WaitingRenewal } from '../../model/node-record.ts';
import type { Outcome, UpdateFailureReason } from '../../model/outcome.ts';
import type { RenewalSite } from '../../model/renewal-cause.ts';

/** One attempt at an update or a renewal. The steps fill in the mutable members. */
export interface Update extends UpdateState, Omit<UpdateRequest, 'by' | 'deadline'> {
  /** The node's record when the attempt began. */
  readonly record: NodeRecord;
  /** What the node has installed. */
  report?: NodeReport;
  /** The credentials for which a renewal is needed. */
  due?: readonly Credential[];
}

/** The services that only updates and renewals use. The asynchronous ones reject if the store fails. */
export interface UpdateDependencies {
  readonly deliveries: Deliveries;
  /** Returns true if the rollout still runs, and the node is still in progress in it. */
  mayBegin(rollout: string, identity: Identity): Promise<boolean>;
  /** Returns true if an operator has named each node of the rollout. */
  namesNodes(rollout: string): Promise<boolean>;
  /** Compares the helper's current dry runs with the plan. */
  recheckHelper(record: NodeRecord, fingerprint: Fingerprint): Promise<Comparison>;
  /** Reads the store, because a process that has just started may not know yet. */
  isEnrolmentOpen(): Promise<boolean>;
  /** Returns undefined if the site has no profiles. */
  profilesRevision(): string | undefined;
  renewalSite(): RenewalSite;
}

export type UpdateRun = RunContext & UpdateDependencies & { readonly update: Update };

/** Why an update or a renewal sent nothing. */
export type UpdateVerdict =
  /** An earlier attempt has succeeded. */
  | { readonly kind: 'INSTALLED' }
  /** Another attempt follows when the node has its agent release. */
  | { readonly kind: 'DOWNLOADING'; readonly progress: DownloadProgress }
  /** If some credentials must wait, the next renewal leaves them out. */
  | { readonly kind: 'UNCHANGED'; readonly waits?: readonly WaitingRenewal[] }
  | { readonly kind: 'DECLINED'; readonly reason: UpdateFailureReason; readonly message: string };

export type UpdateOutcome = Outcome | UpdateVerdict;

export type UpdateStepResult = StepResult | VerdictResult<UpdateVerdict>;

/** Ends the run without a change to the node. */
export function endUpdate(verdict: UpdateVerdict): VerdictResult<UpdateVerdict> {
  return { kind: 'VERDICT', outcome: verdict };
}

export function notUpdatable(message: string): UpdateVerdict {
  return { kind: 'DECLINED', reason: 'NOT_UPDATABLE', message };
}

/** Looks up what the node has installed, from its answers on the run's own connection. @throws the store's error */
export async function matchInstalled(run: UpdateRun): Promise<DeliveryMatch> {
  const { node, task, inventory, update } = run;
  const runId = required(node?.updateRunId ?? parseRunId(task.previous?.runId ?? ''), 'the installed run');
  const stored = await run.deliveries.list(task.node.identity);
  update.report = { runId, installation: inventory?.installation };
  update.match = matchDeliveries(stored, update.report, run.lastDeliveredTo?.(task.node.identity));
  return update.match;
}
