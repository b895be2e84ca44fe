// Decides whether this member can provision nodes, or should leave its partitions to the others.

import type { Clock } from '../../../shared/async/clock.ts';
import type { TlsFiles } from '../../../shared/tls/tls-files.ts';
import type { SigningFiles } from '../content/tokens/signing.ts';
import type { Breaker } from '../cycle/queue/breaker.ts';
import type { Sightings } from '../cycle/sightings/sightings.ts';

export interface FitnessSources {
  readonly sightings: Pick<Sightings, 'connected'>;
  readonly breaker: Pick<Breaker, 'status'>;
  readonly certificate: Pick<TlsFiles, 'expiryMessage'> | undefined;
  readonly signer: Pick<SigningFiles, 'lastSeen'> | undefined;
  readonly clock: Clock;
}

/**
 * Only a node's run can show that the helper works again, so a member takes its share back this long after the last
 * failure. The wait doubles after each failed trial, because moving partitions cancels other members' runs.
 */
export const helperTrial = { initialMs: 45_000, maxMs: 600_000 } as const;

export class Fitness {
  readonly #sources: FitnessSources;
  #failures = 0;
  #waitMs = 0;
  /** Monotonic milliseconds. */
  #trialAt = Number.NEGATIVE_INFINITY;

  constructor(sources: FitnessSources) {
    this.#sources = sources;
  }

  /** Call it regularly, because it dates each helper failure by when it first sees it. */
  canWork(): boolean {
    const { sightings, certificate, signer } = this.#sources;
    return (
      !this.#isHelperFailing() &&
      sightings.connected > 0 &&
      certificate?.expiryMessage === undefined &&
      signer?.lastSeen?.kind !== 'UNUSABLE'
    );
  }

  #isHelperFailing(): boolean {
    const { open, failuresInRow } = this.#sources.breaker.status;
    const now = this.#sources.clock.monotonic();
    if (open === undefined) {
      [this.#failures, this.#waitMs, this.#trialAt] = [0, 0, now];
    } else if (failuresInRow !== this.#failures) {
      if (now >= this.#trialAt)
        this.#waitMs = Math.min(2 * this.#waitMs || helperTrial.initialMs, helperTrial.maxMs);
      this.#failures = failuresInRow;
      this.#trialAt = now + this.#waitMs;
    }
    return now < this.#trialAt;
  }
}
