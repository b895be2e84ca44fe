// Merges a node's cached history with the history read from the event log.

import { type HostHistory, maxRunsPerHost } from './host-history.js';

/**
 * Returns undefined if both are undefined. Cached data takes precedence.
 *
 * @param isKnown whether the fleet has a record of the node
 */
export function mergeHistory(
  past: HostHistory | undefined,
  recalled: HostHistory | undefined,
  isKnown: boolean,
): HostHistory | undefined {
  if (recalled === undefined) return past;
  const remembered = past?.runs ?? [];
  const ids = new Set(remembered.map(({ runId }) => runId));
  const others = recalled.runs.filter(({ runId }) => !ids.has(runId));
  return {
    identity: recalled.identity,
    runs: [...remembered, ...others].slice(0, maxRunsPerHost),
    released: isKnown ? undefined : (past?.released ?? recalled.released),
    // Loops and conflicts in the log may be out of date.
    loop: past?.loop,
    conflict: past?.conflict,
  };
}
