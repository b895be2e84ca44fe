// Derives from a node's record the state of its agent's upgrade: downloading, proving itself, or fallen back.

import {
  type DownloadProgress,
  describeProgress,
  downloadReportMs,
  isAgentLink,
  maxFailedStarts,
  provingMs,
} from '../../../shared/model/agent-upgrade.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { Installation } from '../../../shared/model/installation.ts';
import { isWithin } from './node-past.ts';
import { type AgentFallback, isOpen, type NodeRecord, type RecordedUpdate } from './node-record.ts';

/** A node that is silent for this long no longer counts as downloading. */
export const downloadSilenceMs = 3 * downloadReportMs;
/** By then a new agent is proven, or the previous one has reported. */
const maxProvingMs = (maxFailedStarts + 2) * provingMs;

/** Returns true if an unsent update has had to wait for a download. Renewals then go first. */
export function yieldsToRenewals(update: RecordedUpdate | undefined): boolean {
  return update?.state === 'PENDING' && update.download !== undefined;
}

/** Returns the progress if the update waits for a download that its node still reports. */
export function activeDownload(
  update: RecordedUpdate | undefined,
  now: number,
): DownloadProgress | undefined {
  if (update?.state !== 'PENDING' || update.download === undefined) return undefined;
  const { at, progress } = update.download;
  return isWithin(downloadSilenceMs, at, now) ? progress : undefined;
}

/** Returns true if the node has activated the update, and only its new agent has yet to stay up. */
export function isProving(update: RecordedUpdate | undefined, now: number): boolean {
  if (!isOpen(update) || update.unprovenSince === undefined) return false;
  return isWithin(maxProvingMs, update.unprovenSince, now);
}

/** Returns true if following the check-in would confirm an update too early. The wait never lets a credential expire. */
export function awaitsProof(record: NodeRecord | undefined, checkIn: CheckIn, now: number): boolean {
  const { update, credentialExpiresAt = Number.POSITIVE_INFINITY } = record ?? {};
  if (!checkIn.agentUnproven || update === undefined || update.state === 'CONFIRMED') return false;
  if (checkIn.renewalDue && credentialExpiresAt - now < maxProvingMs) return false;
  return isProving(update, now) || (checkIn.updateRunId === update.runId && !checkIn.renewalDue);
}

/** Returns the time by which an update must be sent. Its whole wait starts again after a download. */
export function sendDeadline({ deadline, since, download }: RecordedUpdate): number {
  if (download === undefined) return deadline;
  return download.at + downloadSilenceMs + Math.max(deadline - since, 0);
}

/** Returns the message of a provisioning run that a download has deferred. */
export function downloadDeferral(progress: DownloadProgress): string {
  return `the node is downloading its agent: ${describeProgress(progress)}`;
}

/** Separates the agent's link, which shows that the node does not run its release, from the local edits. */
export function withAgentState(installation: Installation): Installation {
  if (!installation.modifiedPaths.some(isAgentLink)) return installation;
  const modifiedPaths = installation.modifiedPaths.filter((path) => !isAgentLink(path));
  return {
    ...installation,
    modifiedPaths,
    modifiedCount: installation.modifiedCount - 1,
    runsOtherAgent: true,
  };
}

/** Returns the node's fallback, until it has another configuration or another agent. */
export function currentFallback({
  agentFallback,
  installation,
  version,
}: NodeRecord): AgentFallback | undefined {
  if (agentFallback === undefined || agentFallback.version !== version) return undefined;
  // The installation follows the report a moment later. The IDs of runs sort by time.
  return (installation?.configurationId ?? '') > agentFallback.runId ? undefined : agentFallback;
}
