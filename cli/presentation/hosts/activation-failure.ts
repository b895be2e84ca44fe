// Finds and formats the activation failure that `slipway why` and `slipway host` show.

import { Confirmation, type Run } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { activationReason } from '../../../shared/model/activation-failure.js';
import { printableLines } from '../text/multiline.js';
import { formatTime } from '../text/time.js';
import type { View } from '../text/view.js';

export interface ActivationFailureText {
  /** One sentence, without final punctuation. */
  readonly summary: string;
  /** Every line of the node's message, escaped for terminals. Any of them may be the one with the error. */
  readonly output: readonly string[];
}

/** Continues a sentence that ends in a failed activation. */
export function describeRollback({ activationMessage }: Run): string {
  return activationReason(activationMessage) === 'ROLLBACK_FAILED'
    ? 'and the rollback failed too (ROLLBACK_FAILED)'
    : 'and was rolled back';
}

/**
 * Describes the newest activation failure, or returns undefined if there is none or a later run was confirmed.
 *
 * @param runs newest first
 */
export function describeActivationFailure(
  runs: readonly Run[],
  view: View,
): ActivationFailureText | undefined {
  const run = runs.find(
    ({ confirmation }) =>
      confirmation === Confirmation.ACTIVATION_FAILED || confirmation === Confirmation.CONFIRMED,
  );
  if (run?.confirmation !== Confirmation.ACTIVATION_FAILED) return undefined;
  const subject = run === runs[0] ? 'Activation' : 'Activation of an earlier run';
  const when = run.confirmationAt === undefined ? '' : ` ${formatTime(run.confirmationAt, view)}`;
  return {
    summary: `${subject} failed ${describeRollback(run)}${when}`,
    output: printableLines(run.activationMessage ?? ''),
  };
}
