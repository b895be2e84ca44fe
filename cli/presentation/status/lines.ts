// Formats `slipway status`, starting with whether the site is well. Problems are also clear without colour.

import { needsOperator } from '../../../shared/attention/change-causes.ts';
import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type {
  GetFleetHealthResponse,
  GetFleetTotalsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  type GetStatusResponse,
  type HostCounts,
  type OutcomeCount,
  type PauseStatus,
  type Rates,
  WorkerStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import type { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { assessmentNotes } from '../describe/assessment.ts';
import { changeEffects } from '../describe/attention.ts';
import { changeName, styledChangeResult } from '../describe/changes.ts';
import { adviceLine, healthCounts } from '../describe/findings.ts';
import { outcomeName } from '../describe/outcomes.ts';
import { describeWaiting, operationOf, rolloutResult, totalsOf } from '../describe/rollouts.ts';
import { totalsLine } from '../fleet/lines.ts';
import { refusalSummaryLines } from '../fleet/refusals.ts';
import { type Field, formatFields } from '../text/fields.ts';
import { colourise, type StyledText } from '../text/style.ts';
import { formatDistance, formatSince, formatTime } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { indented, nonBreakingSpace } from '../text/wrap.ts';
import { attentionOf, describeGroup, describeNote, gapsOf, type Lists } from './attention.ts';
import { clusterLines } from './cluster.ts';
import {
  breakerLine,
  credentialLine,
  discoveryLines,
  logLines,
  nodeKeysLine,
  profilesLines,
  queueLine,
  webhookLines,
} from './dependencies.ts';
import { type Extra, listed } from './extras.ts';
import { type Entry, isFirstStep, isHighlighted } from './services.ts';

export interface StatusExtras extends Lists {
  /** Shown only with `verbose`. */
  readonly totals?: Extra<GetFleetTotalsResponse>;
}

/** Returns the verdict, the nodes' health and whatever needs attention. `verbose` adds the state of every component. */
export function statusLines(
  status: GetStatusResponse,
  view: View,
  extras: StatusExtras = {},
  verbose = false,
): string[] {
  const { entries, notes } = attentionOf(status, extras, view);
  const health = listed(extras.health);
  // Discovery can be slow to list the waiting machines, which must not change the verdict.
  const gaps = gapsOf({ ...extras, pending: undefined });
  const nextExpiry = formatTime(health?.nextExpiryAt, view);
  const rollouts = listed(extras.rollouts)?.rollouts ?? [];
  const changes = listed(extras.changes)?.changes ?? [];
  const published = verbose ? undefined : changes.find(({ published }) => published);
  const fields: Field[] = [
    ['nodes', [nodesLine(health), ...gaps.map((gap) => `incomplete: ${gap}`), ...assessmentNotes(health)]],
    ['notes', notes.map(describeNote)],
    ['changes', changes.flatMap((change) => changeLines(change, rollouts))],
    [
      'rollouts',
      rollouts.filter(({ id }) => !changes.some(({ rollout }) => rollout === id)).flatMap(rolloutLines),
    ],
    ['credentials', nextExpiry && `the next expiry of a node's credential is ${nextExpiry}`],
    [
      'profiles',
      profilesLines(status.profiles, view, published).filter((line) => verbose || !isHighlighted(line)),
    ],
    // Anyone can be refused, so a refusal does not change the verdict.
    ['refused', refusalSummaryLines(status.refusals, view)],
    ['provisioner', provisionerLine(status, view, verbose)],
    ...(verbose ? [...componentFields(status, view, extras), ...activityFields(status, view, extras)] : []),
  ];
  const hint: StyledText = { text: 'For more, run: slipway status --verbose', style: 'quiet' };
  return [
    colourise(verdictOf(status, entries, gaps, health), view),
    ...entries.flatMap((entry) => ['', ...entryLines(entry, view)]),
    ...(entries.length > 0 ? [''] : []),
    ...formatFields(fields, view),
    ...(verbose ? [] : [colourise(hint, view)]),
  ];
}

function verdictOf(
  { site }: GetStatusResponse,
  entries: readonly Entry[],
  gaps: readonly string[],
  health: GetFleetHealthResponse | undefined,
): StyledText {
  const subject = `Site ${printable(site)}`;
  if (gaps.length > 0 || !entries.every(isFirstStep))
    return { text: `${subject} needs attention.`, style: 'bad' };
  if (entries.length > 0)
    return { text: `${subject} is new, and waits for you to finish its set-up.`, style: 'busy' };
  if (health?.unassessed) return { text: `${subject} is checking its nodes.`, style: 'busy' };
  return { text: `${subject} is well.`, style: 'good' };
}

function entryLines({ isSevere, title, details, output = [], advice }: Entry, view: View): string[] {
  const style = isSevere ? 'bad' : 'busy';
  const nextStep = advice === '' ? [] : [adviceLine(advice.replaceAll('`', '"'))];
  return [
    ...indented(title, 0, view.columns).map((text) => colourise({ text, style }, view)),
    ...details.flatMap((line) => indented(line, 2, view.columns)),
    ...output.flatMap((line) => indented(line, 4, view.columns)),
    ...nextStep.flatMap((line) => indented(line, 2, view.columns)),
  ];
}

function nodesLine(health: GetFleetHealthResponse | undefined): string {
  if (health?.nodes === undefined) return 'unknown';
  const { nodes } = health;
  if (nodes.total === 0) return 'none yet';
  return `${count(nodes.total, 'node')}: ${healthCounts(nodes, { colour: false })}`;
}

/** Describes a change that runs or waits. */
function changeLines(change: Change, rollouts: readonly Rollout[]): string[] {
  const rollout = rollouts.find(({ id }) => id === change.rollout);
  if (!change.active && !(rollout && isInProgress(rollout))) return [];
  const totals = rollout ? `: ${totalsOf(rollout)}` : '';
  const notes = [rollout ? describeWaiting(rollout) : '', ...changeEffects(change)].filter(Boolean);
  return [
    `${changeName(change)} ${styledChangeResult(change.result).text}${totals}`,
    ...notes.map((note) => `  ${note}`),
  ];
}

function rolloutLines(rollout: Rollout): string[] {
  if (!isInProgress(rollout)) return [];
  const result = styledChangeResult(rolloutResult(rollout)).text;
  const summary = printable(`${operationOf(rollout)} ${rollout.id} ${result}: ${totalsOf(rollout)}`);
  return rollout.waitingFor === undefined ? [summary] : [summary, `  ${describeWaiting(rollout)}`];
}

/** Returns true if the rollout runs or waits. One that needs an operator has an entry instead. */
function isInProgress(rollout: Rollout): boolean {
  return rollout.waitingFor !== undefined || (rollout.endedAt === undefined && !needsOperator(rollout));
}

function provisionerLine(status: GetStatusResponse, view: View, verbose: boolean): string {
  const { provisioner, version, startedAt, cluster } = status;
  const parts = [
    verbose ? printable(provisioner) : '',
    `version ${printable(version)}`,
    startedAt === undefined ? '' : `up for ${formatDistance(startedAt, view)}`,
    cluster === undefined ? '' : `in a cluster of ${count(cluster.members.length, 'member')}`,
  ];
  return parts.filter(Boolean).join(', ');
}

function componentFields(status: GetStatusResponse, view: View, extras: StatusExtras): Field[] {
  const findings = listed(extras.health)?.findings ?? [];
  return [
    ['findings', findings.map((group) => describeGroup(group, ` (${group.code})`))],
    ['ready', readyLine(status)],
    ['cluster', clusterLines(status.cluster)],
    ['paused', pauseLine(status.pause, view)],
    ['node keys', nodeKeysLine(status)],
    ['queue', queueLine(status.queue)],
    ['helper', status.profiles?.hasHelper === false ? 'none' : breakerLine(status.breaker, view)],
    ['discovery', status.discoveries.flatMap((each) => discoveryLines(each, view))],
    ['events', logLines(status.log)],
    ['webhooks', webhookLines(listed(extras.webhooks))],
    ['keys', status.credentials.map((each) => credentialLine(each, view))],
  ];
}

function activityFields(status: GetStatusResponse, view: View, extras: StatusExtras): Field[] {
  const totals = listed(extras.totals);
  return [
    ['states', totals === undefined ? '' : totalsLine(totals, { ...view, colour: false })],
    ['workers', workersLine(status.workers)],
    ['hosts', hostsLine(status.hosts)],
    ['per second', ratesLine(status.rates)],
    ['runs', runsLine(status.outcomes)],
    ['failed', failedLine(status.outcomes)],
    ['confirmed', confirmationsLine(status)],
  ];
}

function readyLine({ ready, notReadyBecause }: GetStatusResponse): StyledText {
  if (ready) return { text: 'yes', style: 'good' };
  return { text: `no: ${printable(notReadyBecause)}`, style: 'bad' };
}

/** Shows whether provisioning is paused, since when, by whom and why. */
export function pauseLine(pause: PauseStatus | undefined, view: View): StyledText {
  if (pause?.paused !== true) return 'no';
  const by = pause.by === '' ? '' : ` by ${printable(pause.by)}`;
  const detail = pause.message === '' ? '' : `: ${printable(pause.message)}`;
  const parts = [formatSince(pause.since, view), `paused${by}${detail}`];
  return { text: `yes, ${parts.filter(Boolean).join('; ')}`, style: 'busy' };
}

function workersLine(workers: WorkerStatus | undefined): StyledText {
  const { busy, total } = workers ?? WorkerStatus.create();
  return `${busy} of ${total} busy`;
}

function hostsLine(hosts: HostCounts | undefined): StyledText {
  if (hosts === undefined) return '';
  const { queued, running, held, backingOff } = hosts;
  return `${queued} queued, ${running} running, ${held} held, ${backingOff} backing off`;
}

function ratesLine(rates: Rates | undefined): StyledText {
  if (rates === undefined) return '';
  const { sightings, runs, provisioned, failed, confirmed } = rates;
  const each = { sightings, runs, provisioned, failed, confirmed };
  const detail = Object.entries(each).map(([name, rate]) => `${rate.toFixed(1)} ${name}`);
  return `${detail.join(', ')} (provisioning runs in the last minute)`;
}

/** Counts runs by outcome, excluding failures. */
function runsLine(outcomes: readonly OutcomeCount[]): StyledText {
  if (outcomes.length === 0) return 'none since startup';
  return sortByCount(outcomes.filter(({ reason }) => reason === ''))
    .map((each) => `${each.count}${nonBreakingSpace}${outcomeName(each)}`)
    .join(', ');
}

/** Counts failed runs by reason. Empty if there are none. */
function failedLine(outcomes: readonly OutcomeCount[]): StyledText {
  const failed = sortByCount(outcomes.filter(({ reason }) => reason !== ''));
  if (failed.length === 0) return '';
  const all = failed.reduce((sum, { count: each }) => sum + each, 0n);
  return `${count(all, 'run')}: ${failed.map((each) => `${each.count}${nonBreakingSpace}${printable(each.reason)}`).join(', ')}`;
}

function sortByCount(outcomes: readonly OutcomeCount[]): OutcomeCount[] {
  return outcomes.toSorted((one, other) => Number(other.count - one.count));
}

function confirmationsLine({ confirmations }: GetStatusResponse): StyledText {
  if (confirmations === undefined) return '';
  const { confirmed, pending, missed } = confirmations;
  return `${count(confirmed, 'run')} since startup; ${pending} pending, ${missed} missed`;
}
