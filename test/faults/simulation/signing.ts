// Simulates the files that sign server tokens.

import type { SigningSource } from '../../../services/provisioner/content/tokens/signing.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { ServerTokenIssuer } from '../../../shared/trust/server-token.ts';
import type { Faults } from './faults.ts';
import type { ProcessInstance, RealWork } from './process-instance.ts';

export interface SimulatedSigningOptions {
  readonly clock: Clock;
  readonly proc: ProcessInstance;
  readonly work: RealWork;
  readonly faults: Faults;
  readonly issuer: ServerTokenIssuer;
}

const diskHangsMs = 120_000;

/**
 * Returns the signing source. On LOSE_REQUEST the key is unreadable, on LOSE_REPLY signing fails, and on HANG
 * the read takes two minutes.
 */
export function simulatedSigning({
  clock,
  proc,
  work,
  faults,
  issuer,
}: SimulatedSigningOptions): SigningSource {
  return {
    current: () =>
      proc.during(async () => {
        const call = faults.take('*', 'Signing');
        await call.runActions('ARRIVES');
        if (call.has('HANG')) await sleep(clock, diskHangsMs);
        if (call.has('LOSE_REQUEST')) {
          return { kind: 'UNUSABLE', setting: 'jwt_signing_key', why: '/keys/signing: cannot be read' };
        }
        const mint: ServerTokenIssuer['mint'] = (claims, now) =>
          proc.during(async () => {
            if (call.has('LOSE_REPLY')) throw new Error('signing failed');
            const token = await work.track(issuer.mint(claims, now));
            await call.runActions('DONE');
            await call.runActions('ANSWERED');
            return token;
          });
        return { kind: 'USABLE', issuer: { expiresAt: issuer.expiresAt, mint } };
      }),
  };
}
