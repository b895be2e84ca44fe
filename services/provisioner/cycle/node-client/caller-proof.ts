// Caches the proof for a run's calls. The proof has no per-call input, so it is recomputed only when the
// secret, identity, run, challenge or certificate changes.

import { proof } from '../../../../shared/trust/proof.ts';
import type { Caller } from '../../model/node-agent.ts';

interface CachedProof {
  readonly caller: Caller;
  readonly certificateSha256: string;
  readonly proof: string;
}

export class CallerProof {
  #last: CachedProof | undefined;

  /** @param certificateSha256 hash of the certificate that the node currently presents; empty without TLS */
  of(caller: Caller, certificateSha256: string): string {
    const last = this.#last;
    if (
      last !== undefined &&
      last.certificateSha256 === certificateSha256 &&
      hasSameInputs(last.caller, caller)
    ) {
      return last.proof;
    }
    const { secret, identity, runId, challenge } = caller;
    const computed = proof({ secret: secret?.reveal() ?? '', identity, runId, challenge, certificateSha256 });
    this.#last = { caller, certificateSha256, proof: computed };
    return computed;
  }
}

/** Boot ID and fence are not inputs to the proof. */
function hasSameInputs(one: Caller, other: Caller): boolean {
  return (
    one.secret === other.secret &&
    one.identity === other.identity &&
    one.runId === other.runId &&
    one.challenge === other.challenge
  );
}
