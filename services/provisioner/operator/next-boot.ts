// Finds the new boot of a restarted node that does not report to discovery.

import { sleep } from '../../../shared/async/clock.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { ControlError } from '../model/control-error.ts';
import { type IdentifyOptions, withIdentifiedNode } from './identify-node.ts';
import type { ContactedBoot } from './stop-node.ts';

const pollIntervalMs = 2_000;
const maxPolls = 300;

/** Polls for about ten minutes. Returns undefined if no other boot answers. */
export async function nextBoot(
  options: IdentifyOptions,
  identity: Identity,
  { address, bootId }: Pick<ContactedBoot, 'address' | 'bootId'>,
): Promise<ContactedBoot | undefined> {
  // The clock's timers do not keep the process alive, so the polling needs no cancellation.
  const { signal } = new AbortController();
  for (let poll = 0; poll < maxPolls; poll += 1) {
    await sleep(options.clock, pollIntervalMs);
    try {
      const boot = await withIdentifiedNode(
        options,
        identity,
        { kind: 'GIVEN', address },
        signal,
        (node) => ({
          address,
          bootId: node.found.bootId,
          certificateSha256: node.certificateSha256,
        }),
      );
      if (boot.bootId !== bootId) return boot;
    } catch (error) {
      if (!(error instanceof ControlError)) throw error;
    }
  }
  return undefined;
}
