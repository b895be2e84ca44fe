// Finds the moments at which a member must look for work whose driver has left the cluster or was restarted.

import { repeat } from '../../../../shared/async/repeat.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { Runtime } from '../../model/runtime.ts';

export interface TakeoverContext extends Pick<Runtime, 'clock' | 'signal'> {
  readonly membership: Pick<Membership, 'view' | 'hasLease'>;
}

const membersCheckMs = 1_000;
const scanIntervalMs = 30_000;

export function liveInstances(membership: TakeoverContext['membership']): string[] {
  return membership.view.members.filter(({ state }) => state !== 'DOWN').map(({ instance }) => instance);
}

/** Calls `takeOver` whenever the members change, at intervals, and again after it fails, until the signal is aborted. Never rejects. */
export async function watchMembers(
  { membership, clock, signal }: TakeoverContext,
  takeOver: () => Promise<void>,
): Promise<void> {
  let scanned = { members: '', at: Number.NEGATIVE_INFINITY };
  await repeat({ clock, signal }, { everyMs: membersCheckMs }, async () => {
    const scan = { members: liveInstances(membership).join(), at: clock.monotonic() };
    const isDue = scan.members !== scanned.members || scan.at - scanned.at >= scanIntervalMs;
    // The store logs its own outages.
    if (isDue && membership.hasLease)
      scanned = await takeOver().then(
        () => scan,
        () => scanned,
      );
  });
}
