// Describes why a rollout is waiting. It reads only the shared stores and the API, so any member can answer.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { formatDuration } from '../../../../shared/config/durations.ts';
import { count } from '../../../../shared/text.ts';
import { activeDownload, isProving } from '../../model/agent-upgrade.ts';
import { isStillMissed } from '../../monitoring/diagnosis/updates.ts';
import type { RolloutContext } from './context.ts';
import { awaitsFirstConfiguration } from './new-machines.ts';
import { operations } from './operations.ts';
import { type OtherUpdate, OtherUpdates } from './other-updates.ts';
import { missedUpdateOf } from './pending-updates.ts';
import { catchUpDeadline, isActive, type Rollout, untouchedCount, untouchedPositions } from './rollout.ts';
import { type ReadNode, readNodes, stillChanging } from './selected-nodes.ts';
import { Slots } from './slots.ts';

export type WaitSources = Pick<
  RolloutContext,
  'store' | 'records' | 'storeId' | 'catchUpMs' | 'clock' | 'fleet'
>;

const shownNames = 3;
/** Bounds the records that are read for a rollout's absent or untouched nodes. */
const maxChecked = 1_000;
const maxStatusWaitMs = 500;

/**
 * Returns text that continues "It waits for", or undefined if the rollout waits for nothing.
 *
 * @throws the store's error
 */
export async function describeWait(sources: WaitSources, rollout: Rollout): Promise<string | undefined> {
  if (!isActive(rollout)) return await describeAbsent(sources, rollout);
  const { operation, open } = rollout;
  const obstacle = operations[operation].needsRuns ? await obstacleOf(sources, operation) : undefined;
  if (obstacle?.isBrief) return `the site: ${obstacle.message}`;
  if (open.length === 0) return await describeUntouched(sources, rollout);
  const abandoned = await stillChanging(sources, rollout);
  const late = new Slots(rollout, abandoned).isFull ? abandoned : [];
  const shown = await readNodes(sources, rollout, open.slice(0, shownNames));
  const described = [...shown, ...late].map((node) => describeChanging(node, sources.clock.now()));
  return toFinish(described, open.length + late.length);
}

/** Describes why none of the untouched nodes has begun. */
async function describeUntouched(sources: WaitSources, rollout: Rollout): Promise<string | undefined> {
  const now = sources.clock.now();
  const next = await readNodes(sources, rollout, untouchedPositions(rollout, 0, maxChecked));
  if (next.length === 0) return undefined;
  const configured = next.filter(({ record }) => !awaitsFirstConfiguration(rollout, record, now));
  const untouched = untouchedCount(rollout);
  if (configured.length === 0) {
    const names = listOf(namesOf(next), untouched);
    return `the first configuration of ${count(untouched, 'node')}: ${names}`;
  }

  const abandoned = await stillChanging(sources, rollout);
  const { running } = await new OtherUpdates(sources).find(rollout, next);
  const slots = new Slots(rollout, [...abandoned, ...running]);
  if (!configured.some((node) => slots.take(node))) {
    const described = [
      ...abandoned.map((node) => describeChanging(node, now)),
      ...running.map(describeOther),
    ];
    return toFinish(described, described.length);
  }
  const expected = untouched - (next.length - configured.length);
  return `${count(expected, 'node')} to check in: ${listOf(namesOf(configured), expected)}. A node counts as absent within ${formatDuration(rollout.waitMs)}, unless it is waiting for a free stream`;
}

function toFinish(described: readonly string[], total: number): string {
  return `${count(total, 'node')} to finish: ${listOf(described, total)}`;
}

function describeChanging({ identity, record }: ReadNode, now: number): string {
  if (activeDownload(record?.update, now) !== undefined) return `${identity} (downloading its agent)`;
  return isProving(record?.update, now) ? `${identity} (its new agent must stay up for a minute)` : identity;
}

function describeOther({ identity, rollout }: OtherUpdate): string {
  return `${identity} (${rollout ? `in rollout ${rollout}` : 'in a direct update'})`;
}

function namesOf(nodes: readonly ReadNode[]): string[] {
  return nodes.map(({ identity }) => identity);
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
