// Lists what needs an operator, for `slipway status` and the dashboard. One cause makes one entry, so nodes appear
// under the problem, the change or the rollout that has caused their findings.

import type { Change, ListChangesResponse } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import type { FindingGroup } from '../../../shared/gen/slipway/provisioner/v1/findings.js';
import type { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import {
  type ListRolloutsResponse,
  type Rollout,
  RolloutOperation,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { withoutSecrets } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted, joinSentences } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import {
  changeEffects,
  examples,
  failedChangeAdvice,
  failedProfile,
  isFirstFailureOf,
  needsOperator,
} from '../describe/attention.js';
import { changeName } from '../describe/changes.js';
import { isFreeze } from '../describe/findings.js';
import { isDeliberateStop, rolloutTitle, stopCause, totalsOf } from '../describe/rollouts.js';
import { joinLines, printableLines } from '../text/multiline.js';
import { sentence } from '../text/sentence.js';
import { formatClock } from '../text/time.js';
import type { View } from '../text/view.js';
import { type Extra, listed } from './extras.js';
import { type Entry, serviceEntries } from './services.js';

export interface Lists {
  readonly health?: Extra<GetFleetHealthResponse>;
  readonly pending?: Extra<ListPendingMachinesResponse>;
  readonly rollouts?: Extra<ListRolloutsResponse>;
  readonly changes?: Extra<ListChangesResponse>;
  readonly webhooks?: Extra<ListWebhooksResponse>;
}

export interface Attention {
  /** The severe ones first. */
  readonly entries: readonly Entry[];
  /** The findings that need no operator. */
  readonly notes: readonly FindingGroup[];
}

/** The lines of a message that an entry shows: its summary, and the end of the output. */
const shownOutput = 5;

export function attentionOf(status: GetStatusResponse, lists: Lists, view: View): Attention {
  const health = listed(lists.health);
  const rollouts = listed(lists.rollouts)?.rollouts;
  const changes = listed(lists.changes)?.changes ?? [];
  // A provisioner before 0.6.0 does not group the findings by cause.
  const groups = new Set(health?.causes.length ? health.causes : health?.findings);
  // The findings and the rollouts say more than these problems, and appear sooner.
  const replaced = [health && 'NODE_CREDENTIALS', rollouts && 'ROLLOUT_UNRESOLVED'];
  const entries = [
    ...serviceEntries(status, listed(lists.webhooks), view)
      .filter(({ code }) => !replaced.includes(code))
      .map((entry) =>
        withNodes(
          entry,
          take(groups, (group) => originOf(group) === entry.code),
        ),
      ),
    ...changeEntries(changes, rollouts ?? [], groups, view),
  ];
  const machines = waitingMachines(status, listed(lists.pending));
  const isListedMachine = ({ first, identities }: FindingGroup) =>
    first?.origin === 'APPROVAL_REQUIRED' && identities.every((name) => machines.includes(name));
  const others = [...groups].filter((group) => !isListedMachine(group));
  const problems = merged(
    others.filter(({ severity }) => severity !== 'INFO'),
    ({ code, first }) => `${code} ${first?.reason}`,
  );
  entries.push(...problems.map(groupEntry), ...machinesEntry(machines));
  return {
    entries: entries.sort((a, b) => Number(b.isSevere) - Number(a.isSevere)),
    notes: merged(others.filter(({ severity }) => severity === 'INFO')),
  };
}

/** Returns why the entries may be incomplete, so that an empty list is not mistaken for a healthy site. */
export function gapsOf(lists: Lists): string[] {
  const { health, pending, rollouts, changes, webhooks } = lists;
  const gaps = [health, pending, rollouts, changes, webhooks].flatMap((response) => {
    if (response instanceof CommandError) return [response.message];
    return response !== undefined && 'unavailable' in response ? response.unavailable : [];
  });
  if ('health' in lists && health === undefined) gaps.push('the provisioner is too old to diagnose nodes');
  return [...new Set(gaps)].map((gap) => printable(gap));
}

/** Returns, for example, `4 nodes failed an update: a, b, c and 1 more`. */
export function describeGroup({ count, title, identities }: FindingGroup, suffix = ''): string {
  return `${counted(count, 'node')} ${printable(title + suffix)}: ${examples(identities, count)}`;
}

/** Describes findings that need no operator. The provisioner sends the reason of only the first frozen node. */
export function describeNote(group: FindingGroup): string {
  const { count, identities, first } = group;
  if (!isFreeze(group) || !first?.details) return describeGroup(group);
  const node = count > 1 ? printable(`${identities[0]}: `) : '';
  return `${describeGroup(group)} (${node}${joinLines(first.details)})`;
}

/** Removes and returns the selected groups. */
function take(groups: Set<FindingGroup>, isSelected: (group: FindingGroup) => boolean): FindingGroup[] {
  const taken = [...groups].filter(isSelected);
  for (const group of taken) groups.delete(group);
  return merged(taken);
}

function originOf({ code, first }: FindingGroup): string {
  return first?.origin ?? code;
}

function merged(groups: readonly FindingGroup[], keyOf = ({ code }: FindingGroup) => code): FindingGroup[] {
  const byKey = new Map<string, FindingGroup>();
  for (const group of groups) {
    const other = byKey.get(keyOf(group));
    const identities = [...(other?.identities ?? []), ...group.identities];
    byKey.set(keyOf(group), { ...(other ?? group), count: group.count + (other?.count ?? 0), identities });
  }
  return [...byKey.values()];
}

function changeEntries(
  changes: readonly Change[],
  rollouts: readonly Rollout[],
  groups: Set<FindingGroup>,
  view: View,
): Entry[] {
  const hasFailedUpdate = ({ revision }: Change) =>
    rollouts.some((each) => each.servesFailedProfile && withoutSecrets(each.revision) === revision);
  const failed: Entry[] = [];
  // Each entry takes its groups, so a machine counts only against the latest change that has failed on it.
  for (const change of changes)
    if (!hasFailedUpdate(change) && servesFailedMachines(change, changes[0], groups))
      failed.push(failedMachinesEntry(change, rollouts, groups, view));
  // Resuming the rollout of such a change would spread its content.
  const open = rollouts.filter(
    (each) => needsOperator(each) && !failed.some(({ code }) => code === each.change),
  );
  return [...failed, ...rolloutEntries(open, changes, groups, view)];
}

/** Returns true if the change has failed on waiting machines, and new ones still receive its content. */
function servesFailedMachines(
  change: Change,
  latest: Change | undefined,
  groups: Set<FindingGroup>,
): boolean {
  if (!change.machines?.failed || change.undoneBy !== '') return false;
  if (change.undoRevision !== '') return true;
  // The provisioner advises no undo for the first change of a site, or once a later change has kept the failed content.
  return [...groups].some(
    (group) => withoutSecrets(group.first?.origin ?? '') === latest?.revision && failedWith(change, group),
  );
}

function failedWith(change: Change, { code, first, identities }: FindingGroup): boolean {
  return isFirstFailureOf(change, { code, origin: first?.origin }, identities);
}

function failedMachinesEntry(
  change: Change,
  rollouts: readonly Rollout[],
  groups: Set<FindingGroup>,
  view: View,
): Entry {
  const rollout = rollouts.find(({ id }) => id === change.rollout);
  const hasStopped = rollout !== undefined && needsOperator(rollout);
  const own = take(groups, (group) => failedWith(change, group) || (hasStopped && group.code === 'OUTDATED'));
  const failure = own.find(isCritical) ?? own.find(({ code }) => code !== 'OUTDATED');
  const { details, output } = firstCause(failure);
  const when = change.startedAt ? `, applied at ${formatClock(change.startedAt, view)},` : '';
  return {
    topic: 'CHANGE',
    code: change.id,
    isSevere: true,
    title: `Change ${changeName(change)}${when} failed${rollout ? `: ${totalsOf(rollout)}` : ''}.`,
    details: [
      failedProfile.title,
      ...(failure ? [] : changeEffects(change)),
      ...own.map((group) => sentence(describeGroup(group))),
      ...details,
    ],
    output,
    advice: joinSentences(
      isCritical(failure) ? printable(failure?.advice ?? '') : '',
      failedChangeAdvice(change),
    ),
  };
}

/** Updates that have failed with the same revision share the entry of the latest one. */
function rolloutEntries(
  open: readonly Rollout[],
  changes: readonly Change[],
  groups: Set<FindingGroup>,
  view: View,
): Entry[] {
  const causeOf = ({ id, revision, servesFailedProfile }: Rollout) => (servesFailedProfile && revision) || id;
  return open.flatMap((rollout) => {
    const related = open.filter((each) => causeOf(each) === causeOf(rollout));
    if (related[0] !== rollout) return [];
    const origins = related.flatMap(originsOf);
    const own = take(groups, (group) => origins.includes(originOf(group)));
    // A mistake in a template also blocks the updates of the other nodes.
    const reasons = own.map(({ first }) => first?.reason);
    const blocked = take(
      groups,
      ({ code, first }) => code === 'UPDATE_BLOCKED' && reasons.includes(first?.reason),
    );
    const change = changes.find(({ id }) => id === rollout.change);
    return rolloutEntry(rollout, change, [...own, ...blocked], view);
  });
}

/** An update that has stopped also leaves its other nodes outdated, and new machines fail with its profile. */
function originsOf({ id, operation, revision, servesFailedProfile }: Rollout): string[] {
  if (operation !== RolloutOperation.UPDATE) return [id];
  return [id, 'OUTDATED', ...(servesFailedProfile ? [revision] : [])];
}

function withNodes(entry: Entry, groups: readonly FindingGroup[]): Entry {
  const details = [...entry.details, ...groups.map((group) => sentence(describeGroup(group)))];
  return { ...entry, details, isSevere: entry.isSevere || groups.some(isCritical) };
}

function isCritical(group: FindingGroup | undefined): boolean {
  return group?.severity === 'CRITICAL';
}

function rolloutEntry(
  rollout: Rollout,
  change: Change | undefined,
  groups: readonly FindingGroup[],
  view: View,
): Entry {
  const { id, failed, servesFailedProfile, endedAt, advice } = rollout;
  const hasFailed = failed > 0 || servesFailedProfile === true || change?.result === ChangeResult.FAILED;
  const name = change ? `Change ${changeName(change)}` : rolloutTitle(rollout);
  // Every command that takes the rollout's ID also takes that of its change.
  const ownAdvice = change?.rollout === id ? advice?.replaceAll(id, shortChange(change.id)) : advice;
  const failure = groups.find(isCritical) ?? groups.find(({ first }) => first?.origin === id);
  const { details, output } = firstCause(failure);
  const when = endedAt === undefined ? '' : ` at ${formatClock(endedAt, view)}`;
  return {
    topic: 'ROLLOUT',
    code: id,
    isSevere: hasFailed || !isDeliberateStop(rollout),
    title: `${name} ${hasFailed ? `failed${when}` : `is incomplete, and stopped${when}`}: ${totalsOf(rollout)}.`,
    details: [
      servesFailedProfile ? failedProfile.title : stopCause(rollout),
      ...groups.map((group) => sentence(describeGroup(group))),
      ...details,
    ].filter(Boolean),
    output,
    // A node whose workload may be down comes before the rollout.
    advice: printable(joinSentences(isCritical(failure) ? failure?.advice : '', ownAdvice)),
  };
}

function groupEntry(group: FindingGroup): Entry {
  const { code, first, advice } = group;
  return {
    topic: 'NODES',
    code: printable(code),
    reason: first?.reason,
    isSevere: isCritical(group),
    title: sentence(describeGroup(group)),
    ...firstCause(group),
    advice: printable(advice),
  };
}

function firstCause(group: FindingGroup | undefined): Required<Pick<Entry, 'details' | 'output'>> {
  if (group?.first === undefined) return { details: [], output: [] };
  const [summary, ...lines] = printableLines(group.first.details);
  return {
    details: [sentence(printable(`${group.identities[0]} ${group.first.cause}`))],
    output: summary === undefined ? [] : [summary, ...lines.slice(-shownOutput)],
  };
}

/** A claim on a bound name is a finding of that node instead, and closed enrolment has its own entry. */
function waitingMachines(
  { nodeKeys }: GetStatusResponse,
  response: ListPendingMachinesResponse | undefined,
): string[] {
  return (response?.machines ?? [])
    .filter(
      ({ boundKey, refusal }) =>
        !boundKey && !(nodeKeys?.enrolmentClosed && refusal?.reason === 'ENROLMENT_CLOSED'),
    )
    .map(({ refusal }) => refusal?.identity ?? '');
}

function machinesEntry(names: readonly string[]): Entry[] {
  if (names.length === 0) return [];
  const title = `${counted(names.length, 'machine')} waiting for approval: ${examples(names, names.length)}.`;
  const advice = 'Run "slipway identity pending", which shows how to approve each';
  return [{ topic: 'MACHINES', code: 'APPROVAL_REQUIRED', isSevere: false, title, details: [], advice }];
}
