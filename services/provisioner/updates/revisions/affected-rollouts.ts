// Finds the running updates whose remaining nodes would receive other content than was planned.

import type { RolloutSite } from '../rollouts/context.ts';
import { checkProfiles } from '../rollouts/planned.ts';
import { type Rollout, untouchedCount, untouchedPositions } from '../rollouts/rollout.ts';

/** The IDs of running updates. */
export interface AffectedRollouts {
  /** They would meet a node with other content than they planned. */
  readonly outdated: string[];
  /** There was no time to check all their remaining nodes. */
  readonly unchecked: string[];
}

/**
 * The time to check which rollouts a new revision would make outdated.
 * @limit rollouts `slipway apply` warns. A rollout that was not checked stops at its first changed node.
 */
const maxCheckMs = 20_000;
const positionsPerRead = 500;

/** @param site with the evaluator and the revision to check @throws the store's error */
export async function affectedRollouts(site: RolloutSite): Promise<AffectedRollouts> {
  const endsAt = site.clock.monotonic() + maxCheckMs;
  const affected: AffectedRollouts = { outdated: [], unchecked: [] };
  for (const rollout of await site.store.list()) {
    if (rollout.operation !== 'UPDATE' || rollout.state !== 'RUNNING') continue;
    const result = await check(site, rollout, endsAt);
    if (result !== 'unaffected') affected[result].push(rollout.id);
  }
  return affected;
}

async function check(
  site: RolloutSite,
  rollout: Rollout,
  endsAt: number,
): Promise<keyof AffectedRollouts | 'unaffected'> {
  for (let offset = 0; offset < untouchedCount(rollout); offset += positionsPerRead) {
    const positions = untouchedPositions(rollout, offset, positionsPerRead);
    const identities = await site.store.identities(rollout.id, positions);
    const fingerprints = await site.store.fingerprints(rollout, positions);
    for (const record of await site.records(identities)) {
      if (site.clock.monotonic() >= endsAt) return 'unchecked';
      const fingerprint = fingerprints[identities.indexOf(record.identity)];
      if ((await checkProfiles(site, rollout, fingerprint, record)) === 'EDITED') return 'outdated';
    }
  }
  return 'unaffected';
}
