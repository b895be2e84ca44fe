// Describes why a rollout is waiting. It reads only the shared stores and the API, so any member can answer.

import { waitAtMost } from '../../../../shared/async/clock.js';
import { formatDuration } from '../../../../shared/config/durations.js';
import { count } from '../../../../shared/text.js';
import { isStillMissed } from '../../diagnosis/updates.js';
import { activeDownload, isProving } from '../../model/agent-upgrade.js';
import type { RolloutContext } from './context.js';
import { operations } from './operations.js';
import { missedUpdateOf } from './pending-updates.js';
import { catchUpDeadline, isActive, type Rollout, untouchedCount, untouchedPositions } from './rollout.js';
import { widthOf } from './transitions.js';

export type WaitSources = Pick<
  RolloutContext,
  'store' | 'records' | 'storeId' | 'catchUpMs' | 'clock' | 'fleet'
>;

const shownNames = 3;
/** Bounds the records that are read for a rollout's absent nodes. */
const maxChecked = 1_000;
const maxStatusWaitMs = 500;

/**
 * Returns text that continues "It waits for", or undefined if the rollout waits for nothing.
 *
 * @throws the store's error
 */
export async function describeWait(sources: WaitSources, rollout: Rollout): Promise<string | undefined> {
  if (!isActive(rollout)) return await describeAbsent(sources, rollout);
  const { id, operation, open, abandoned = [], waitMs } = rollout;
  const obstacle = operations[operation].needsRuns ? await obstacleOf(sources, operation) : undefined;
  if (obstacle?.isBrief) return `the site: ${obstacle.message}`;
  const untouched = untouchedCount(rollout);
  const isBlocked = abandoned.length >= widthOf(rollout);
  const changing = isBlocked ? [...open, ...abandoned] : open;
  if (changing.length > 0)
    return `${count(changing.length, 'node')} to finish: ${await describeChanging(sources, id, changing)}`;
  if (untouched === 0) return undefined;
  const next = listOf(
    await sources.store.identities(id, untouchedPositions(rollout, 0, shownNames)),
    untouched,
  );
  return `${count(untouched, 'node')} to check in: ${next}. A node counts as absent within ${formatDuration(waitMs)}, unless it is waiting for a free stream`;
}

async function describeChanging(
  sources: WaitSources,
  id: string,
  positions: readonly number[],
): Promise<string> {
  const identities = await sources.store.identities(id, positions.slice(0, shownNames));
  const records = await sources.records(identities);
  const now = sources.clock.now();
  const described = identities.map((identity) => {
    const update = records.find((each) => each.identity === identity)?.update;
    if (activeDownload(update, now) !== undefined) return `${identity} (downloading its agent)`;
    return isProving(update, now) ? `${identity} (its new agent must stay up for a minute)` : identity;
  });
  return listOf(described, positions.length);
}

/** A cluster's status waits for a member that hangs, which must not delay the list of rollouts. */
async function obstacleOf({ fleet, clock }: WaitSources, operation: Rollout['operation']) {
  const obstacle = fleet.obstacle(operation);
  await waitAtMost(clock, maxStatusWaitMs, obstacle);
  return await Promise.race([obstacle, undefined]);
}

async function describeAbsent(sources: WaitSources, rollout: Rollout): Promise<string | undefined> {
  if (catchUpDeadline(rollout, sources) === undefined) return undefined;
  const absent = await sources.store.absentNodes(rollout);
  const checked = absent.slice(0, maxChecked).map(({ identity }) => identity);
  const missing = (await sources.records(checked))
    .filter((record) => record.retiredAt === undefined && isStillMissed(record, missedUpdateOf(rollout)))
    .map(({ identity }) => identity);
  const total = missing.length + absent.length - checked.length;
  return missing.length === 0
    ? undefined
    : `${count(total, 'absent node')} to return: ${listOf(missing, total)}`;
}

function listOf(names: readonly string[], total: number): string {
  const shown = names.slice(0, shownNames);
  return shown.join(', ') + (total > shown.length ? ` and ${total - shown.length} more` : '');
}
