// Types for running the helper outside a provisioning run, as `slipway helper test` does.

import type { Identity } from '../../../../shared/model/identity.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { HelperFailureReason } from '../../model/outcome.ts';
import type { ProfileFailureReason } from '../../model/profile.ts';

/** The result of one helper dry run. */
export interface HelperDryRun {
  readonly verdict: /** `text` is the raw output. */
    | { readonly kind: 'REPLY'; readonly reply: HelperReply; readonly text: string }
    | {
        readonly kind: 'FAILED';
        readonly reason: HelperFailureReason | ProfileFailureReason;
        readonly message: string;
      };
  /** Undefined if the helper was killed, did not start, or is persistent. */
  readonly exitCode: number | undefined;
  /** The last 2 KiB. */
  readonly stderr: string;
  /** Excludes the wait for a helper slot. */
  readonly durationMs: number;
}

export interface HelperDryRunner {
  /**
   * Runs the helper on a raw input. Dry runs wait for a helper slot like other callers and execute one at a time, so
   * together they occupy at most one slot.
   *
   * @param expectedIdentity the identity in the input, if it has one
   * @param reportedFacts the facts in the input as JSON, if the node itself has reported them
   * @throws the signal's reason if it is aborted
   */
  dryRun(
    input: Buffer,
    signal: AbortSignal,
    expectedIdentity?: Identity,
    reportedFacts?: string,
  ): Promise<HelperDryRun>;
}
