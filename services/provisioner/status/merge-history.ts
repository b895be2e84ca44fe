// Merges the history in a node's record with the earlier runs in the event log.

import { type HostHistory, maxRunsPerHost } from './host-history.js';

/**
 * Returns undefined if both are undefined. The record takes precedence.
 *
 * @param isKnown whether the fleet has a host for the node
 */
export function mergeHistory(
  recorded: HostHistory | undefined,
  logged: HostHistory | undefined,
  isKnown: boolean,
): HostHistory | undefined {
  if (logged === undefined) return recorded;
  const runs = new Map(logged.runs.map((run) => [run.runId, run]));
  for (const run of recorded?.runs ?? []) {
    // A record lacks the last step if its run was interrupted, or if it was built from the log.
    const fromLog = runs.get(run.runId);
    const lastStep = run.lastStep ?? fromLog?.lastStep;
    // Only the log shows that another member of a cluster started the run.
    runs.set(run.runId, { ...run, lastStep, ...(fromLog?.earlier && { earlier: true }) });
  }
  const recordedIds = (recorded?.runs ?? []).map(({ runId }) => runId);
  const newestFirst = new Set([...recordedIds, ...logged.runs.map(({ runId }) => runId)]);
  return {
    identity: logged.identity,
    runs: [...newestFirst].flatMap((runId) => runs.get(runId) ?? []).slice(0, maxRunsPerHost),
    released: isKnown ? undefined : (recorded?.released ?? logged.released),
    loop: recorded?.loop,
    conflict: recorded?.conflict,
  };
}
