// Detects and describes incomplete runs: runs that configured a node but ended without an acknowledged
// restart.

import type { Outcome } from './outcome.ts';

/**
 * The state in which an incomplete run left its node. PERHAPS_CONFIGURED means that Configure's result is
 * unknown.
 */
export type IncompleteState = 'CONFIGURED' | 'PERHAPS_CONFIGURED';

/**
 * Returns the state that a later run has to complete, or undefined if the run is not incomplete.
 *
 * @param configured the result of Configure; undefined if it had no effect
 */
export function incompleteStateOf(
  outcome: Outcome,
  configured: IncompleteState | undefined,
): IncompleteState | undefined {
  if (outcome.kind === 'PROVISIONED' && !outcome.unsettled) return undefined;
  // The node did restart.
  if (outcome.kind === 'FAILED' && outcome.reason === 'RESTARTED_UNCONFIGURED') return undefined;
  return configured;
}

/** Prefixes the outcome's message with the node's state. Operators search logs for these prefixes. */
export function annotateIncomplete(outcome: Outcome, incomplete: IncompleteState | undefined): Outcome {
  if (incomplete === undefined || !('message' in outcome)) return outcome;
  // The node may have rebooted with its configuration.
  if (outcome.kind === 'SUPERSEDED' && outcome.by === 'BOOT') return outcome;
  const left =
    incomplete === 'CONFIGURED' ? 'configured, but not restarted' : 'perhaps configured, and not restarted';
  return { ...outcome, message: `${left}: ${outcome.message}` };
}
