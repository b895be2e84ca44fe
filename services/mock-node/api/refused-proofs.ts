// Logs a rate-limited warning about refused proofs, which usually indicate mismatched provisioning secrets.

import type { Clock } from '../../../shared/async/clock.ts';
import { ThrottledWarning } from '../../../shared/telemetry/throttled-warning.ts';

export class RefusedProofs {
  readonly #warning: ThrottledWarning;

  constructor(clock: Clock, warn: (message: string) => void) {
    this.#warning = new ThrottledWarning(clock, warn);
  }

  /** Records a call that was refused with PROOF_INVALID. */
  record(): void {
    this.#warning.record((occurrences) => {
      const calls = occurrences === 1 ? '1 call was' : `${occurrences} calls were`;
      return (
        `${calls} refused with PROOF_INVALID: the caller uses a different provisioning secret, or the connection is ` +
        "being intercepted. Compare the provisioner's token or token_file with the node's --secret-file, or with the " +
        'cht claim of its --jwt-file. A few refusals are normal during a secret rotation'
      );
    });
  }
}
