// Merges a node's cached history with the history read from the event log.

import { type HostHistory, maxRunsPerHost } from './host-history.js';

/**
 * Returns undefined if both are undefined. Cached data takes precedence.
 *
 * @param isKnown whether the fleet has a record of the node
 */
export function mergeHistory(
  cached: HostHistory | undefined,
  logged: HostHistory | undefined,
  isKnown: boolean,
): HostHistory | undefined {
  if (logged === undefined) return cached;
  const cachedRuns = cached?.runs ?? [];
  const ids = new Set(cachedRuns.map(({ runId }) => runId));
  const others = logged.runs.filter(({ runId }) => !ids.has(runId));
  return {
    identity: logged.identity,
    runs: [...cachedRuns, ...others].slice(0, maxRunsPerHost),
    released: isKnown ? undefined : (cached?.released ?? logged.released),
    // Loops and conflicts in the log may be out of date.
    loop: cached?.loop,
    conflict: cached?.conflict,
  };
}
