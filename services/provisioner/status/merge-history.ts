// Brings what is remembered of a node together with what the event log tells of it.

import { type HostHistory, maxRunsPerHost } from './host-history.js';

/**
 * @param isKnown whether the fleet has a record of the node
 * @returns undefined where neither tells anything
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
    // Those of before say nothing of now.
    loop: past?.loop,
    conflict: past?.conflict,
  };
}
