// Formats `slipway status`, starting with whether the site is well. Problems are also clear without colour.

import type {
  GetFleetHealthResponse,
  GetFleetTotalsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import {
  type GetStatusResponse,
  type HostCounts,
  type OutcomeCount,
  type PauseStatus,
  type QueueStatus,
  type Rates,
  WorkerStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListRolloutsResponse } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { outcomeName } from '../describe/outcomes.js';
import { totalsLine } from '../fleet/lines.js';
import { refusalSummaryLines } from '../fleet/refusals.js';
import { type Field, formatFields } from '../text/fields.js';
import { colourise, type StyledText } from '../text/style.js';
import { formatDistance, formatSince, formatWireDuration } from '../text/time.js';
import type { View } from '../text/view.js';
import { nonBreakingSpace } from '../text/wrap.js';
import { clusterLines } from './cluster.js';
import {
  breakerLine,
  credentialLine,
  discoveryLines,
  logLines,
  profilesLines,
  siteProblemLine,
} from './dependencies.js';
import {
  type Extra,
  expiryLine,
  findingLines,
  healthLines,
  listed,
  pendingLine,
  rolloutLines,
  webhookStatusLines,
} from './extras.js';

export interface StatusExtras {
  readonly webhooks?: Extra<ListWebhooksResponse>;
  readonly health?: Extra<GetFleetHealthResponse>;
  readonly pending?: Extra<ListPendingMachinesResponse>;
  readonly rollouts?: Extra<ListRolloutsResponse>;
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
  const overview = overviewFields(status, view, extras);
  const components = componentFields(status, view, extras);
  const faults = components.map(([name, lines]): Field => [name, [lines].flat().filter(isAlarming)]);
  const isWell = ![...overview, ...faults].some(([, lines]) => [lines].flat().some(isAlarming));
  // Anyone can be refused, so a refusal does not change the verdict.
  const refusals: Field = ['refused', refusalSummaryLines(status.refusals, view)];
  const rest = verbose ? [...components, ...activityFields(status, view, extras)] : faults;
  const verdict = `Site ${printable(status.site)} ${isWell ? 'is well' : 'needs attention'}.`;
  return [
    colourise({ text: verdict, style: isWell ? 'good' : 'bad' }, view),
    ...formatFields(
      [...overview, refusals, ['provisioner', provisionerLine(status, view, verbose)], ...rest],
      view,
    ),
    ...(verbose
      ? []
      : [colourise({ text: 'For more, run: slipway status --verbose', style: 'quiet' }, view)]),
  ];
}

function isAlarming(line: StyledText): boolean {
  return typeof line !== 'string' && (line.style === 'bad' || line.style === 'busy');
}

function overviewFields(
  status: GetStatusResponse,
  view: View,
  { health, pending, rollouts }: StatusExtras,
): Field[] {
  const groups = listed(health)?.findings ?? [];
  // These problems duplicate the findings and the rollouts, which are more detailed and appear sooner.
  const repeated = [listed(health) && 'NODE_CREDENTIALS', listed(rollouts) && 'ROLLOUT_UNRESOLVED'];
  const problems = (status.siteProblems?.problems ?? []).filter(({ kind }) => !repeated.includes(kind));
  return [
    ['nodes', healthLines(health)],
    [
      'attention',
      [
        ...problems.map(siteProblemLine),
        ...groups.filter(({ severity }) => severity !== 'INFO').flatMap(findingLines),
        pendingLine(pending),
      ],
    ],
    ['notes', groups.filter(({ severity }) => severity === 'INFO').flatMap(findingLines)],
    ['rollouts', rolloutLines(rollouts)],
    ['credentials', expiryLine(health, view)],
    ['profiles', profilesLines(status.profiles, view)],
  ];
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

/** Without `verbose`, only the alarming lines of these fields are shown. */
function componentFields(status: GetStatusResponse, view: View, extras: StatusExtras): Field[] {
  return [
    ['ready', readyLine(status)],
    ['cluster', clusterLines(status.cluster)],
    ['paused', pauseLine(status.pause, view)],
    ['node keys', nodeKeysLine(status)],
    ['queue', queueLine(status.queue)],
    ['helper', status.profiles?.hasHelper === false ? 'none' : breakerLine(status.breaker, view)],
    ['discovery', status.discoveries.flatMap((each) => discoveryLines(each, view))],
    ['events', logLines(status.log)],
    ['webhooks', webhookStatusLines(extras.webhooks)],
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

function nodeKeysLine({ nodeKeys, profiles }: GetStatusResponse): StyledText {
  if (!nodeKeys?.enrolmentClosed) return printable(nodeKeys?.mode ?? '');
  const apply = profiles?.publication?.isRestored ? '"slipway apply" and ' : '';
  const text = `enrolment is closed after a restore or a failover; check the bindings, then run ${apply}"slipway identity open"`;
  return { text, style: 'bad' };
}

/** Shows whether provisioning is paused, since when, by whom and why. */
export function pauseLine(pause: PauseStatus | undefined, view: View): StyledText {
  if (pause?.paused !== true) return 'no';
  const by = pause.by === '' ? '' : ` by ${printable(pause.by)}`;
  const detail = pause.message === '' ? '' : `: ${printable(pause.message)}`;
  const reasons = [
    ...(pause.byOperator ? [`paused${by}${detail}`] : []),
    ...(pause.notLeader ? ['another provisioner is the leader'] : []),
  ];
  const time = formatSince(pause.since, view);
  return { text: `yes, ${[time, ...reasons].filter((part) => part !== '').join('; ')}`, style: 'busy' };
}

function queueLine(queue: QueueStatus | undefined): StyledText {
  if (queue === undefined) return '';
  const { entries, limit, oldest, dropped } = queue;
  const waits = oldest === undefined ? '' : `, the oldest has waited ${formatWireDuration(oldest)}`;
  const lost = dropped === 0n ? '' : `; ${count(dropped, 'sighting')} dropped`;
  const text = `${count(entries, 'host')} of at most ${limit}${waits}${lost}`;
  return { text, style: entries >= limit ? 'bad' : undefined };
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
