// Describes each cause that needs an operator, for `slipway status` and the dashboard.

import { type AttentionCause, findAttention, type SiteReport } from '../../../shared/attention/attention.ts';
import type { ChangeCause, RolloutCause } from '../../../shared/attention/change-causes.ts';
import type { ListChangesResponse } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { FindingGroup } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import type { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import type { ListRolloutsResponse } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { counted, joinSentences } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import { changeEffects, examples, failedChangeAdvice, failedProfile } from '../describe/attention.ts';
import { changeName } from '../describe/changes.ts';
import { isFreeze } from '../describe/findings.ts';
import { isDeliberateStop, rolloutTitle, stopCause, totalsOf } from '../describe/rollouts.ts';
import { joinLines, printableLines } from '../text/multiline.ts';
import { sentence } from '../text/sentence.ts';
import { formatClock } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { type Extra, listed } from './extras.ts';
import { type Entry, serviceEntry } from './services.ts';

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
  const report = {
    status,
    health: listed(lists.health),
    pending: listed(lists.pending),
    rollouts: listed(lists.rollouts),
    changes: listed(lists.changes),
    webhooks: listed(lists.webhooks),
  };
  const { causes, notes } = findAttention(report, view.now);
  const entries = causes.map((cause) => entryOf(cause, report, view));
  return { entries: entries.sort((a, b) => Number(b.isSevere) - Number(a.isSevere)), notes };
}

/** Returns why the entries may be incomplete, so that an empty list is not mistaken for a healthy site. */
export function gapsOf({ health, pending, rollouts, changes, webhooks }: Lists): string[] {
  const gaps = [health, pending, rollouts, changes, webhooks].flatMap((response) => {
    if (response instanceof CommandError) return [response.message];
    return response !== undefined && 'unavailable' in response ? response.unavailable : [];
  });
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

function entryOf(cause: AttentionCause, report: SiteReport, view: View): Entry {
  switch (cause.topic) {
    case 'SERVICE':
      return withNodes(serviceEntry(cause, report, view), cause.groups);
    case 'CHANGE':
      return failedMachinesEntry(cause, view);
    case 'ROLLOUT':
      return rolloutEntry(cause, view);
    case 'NODES':
      return groupEntry(cause.group);
    case 'MACHINES':
      return machinesEntry(cause.names);
  }
}

function failedMachinesEntry({ change, rollout, groups }: ChangeCause, view: View): Entry {
  const failure = groups.find(isCritical) ?? groups.find(({ code }) => code !== 'OUTDATED');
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
      ...groups.map((group) => sentence(describeGroup(group))),
      ...details,
    ],
    output,
    advice: joinSentences(
      isCritical(failure) ? printable(failure?.advice ?? '') : '',
      failedChangeAdvice(change),
    ),
  };
}

function withNodes(entry: Entry, groups: readonly FindingGroup[]): Entry {
  const details = [...entry.details, ...groups.map((group) => sentence(describeGroup(group)))];
  return { ...entry, details, isSevere: entry.isSevere || groups.some(isCritical) };
}

function isCritical(group: FindingGroup | undefined): boolean {
  return group?.severity === 'CRITICAL';
}

function rolloutEntry({ rollout, change, groups }: RolloutCause, view: View): Entry {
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

function machinesEntry(names: readonly string[]): Entry {
  const title = `${counted(names.length, 'machine')} waiting for approval: ${examples(names, names.length)}.`;
  const advice = 'Run "slipway identity pending", which shows how to approve each';
  return { topic: 'MACHINES', code: 'APPROVAL_REQUIRED', isSevere: false, title, details: [], advice };
}
