// Reserves a name at discovery for a machine that competes for it, so that its TPM or JWT can be checked. Otherwise a
// machine without that proof could keep the name's lease.

import type { Clock, Timer } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { KeyFingerprint } from '../../../../shared/trust/node-key.ts';
import { attestationTimeoutMs } from '../../model/tpm.ts';

export class Reservations {
  readonly #reserved = new Map<Identity, { readonly nodeKey: KeyFingerprint; readonly timer: Timer }>();
  readonly #clock: Clock;
  readonly #onChange: (identity: Identity) => void;

  constructor(clock: Clock, onChange: (identity: Identity) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get(identity: Identity): KeyFingerprint | undefined {
    return this.#reserved.get(identity)?.nodeKey;
  }

  /** Does nothing if the name is already reserved. */
  reserve(identity: Identity, nodeKey: KeyFingerprint): void {
    if (this.#reserved.has(identity)) return;
    const timer = this.#clock.setTimer(attestationTimeoutMs, () => this.release(identity));
    this.#reserved.set(identity, { nodeKey, timer });
    this.#onChange(identity);
  }

  release(identity: Identity): void {
    this.#reserved.get(identity)?.timer.cancel();
    if (this.#reserved.delete(identity)) this.#onChange(identity);
  }

  close(): void {
    for (const { timer } of this.#reserved.values()) timer.cancel();
  }
}
