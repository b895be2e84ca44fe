// Formats `slipway status` to fit one screen. Problems are shown in red and are also clear without colour.

import type { GetFleetTotalsResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { ListNodeProblemsResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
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
import { type Extra, nodesLines, problemLines, rolloutLines, webhookStatusLines } from './extras.js';

export interface StatusExtras {
  readonly webhooks?: Extra<ListWebhooksResponse>;
  readonly problems?: Extra<ListNodeProblemsResponse>;
  readonly rollouts?: Extra<ListRolloutsResponse>;
  readonly totals?: Extra<GetFleetTotalsResponse>;
}

export function statusLines(status: GetStatusResponse, view: View, extras: StatusExtras = {}): string[] {
  const { site, provisioner, version, startedAt } = status;
  const up = startedAt === undefined ? '' : `, up for ${formatDistance(startedAt, view)}`;
  const title = `site ${printable(site)}: provisioner ${printable(provisioner)}, version ${printable(version)}${up}`;
  return [
    colourise({ text: title, style: 'title' }, view),
    ...formatFields(statusFields(status, view, extras), view),
  ];
}

/** Returns the named lines below the title. */
function statusFields(status: GetStatusResponse, view: View, extras: StatusExtras): Field[] {
  return [
    ['ready', readyLine(status)],
    ['attention', status.siteProblems?.problems.map(siteProblemLine) ?? []],
    ['cluster', clusterLines(status.cluster)],
    ['paused', pauseLine(status.pause, view)],
    ['node keys', nodeKeysLine(status)],
    ['nodes', nodesLines(extras.totals, view)],
    ['problems', problemLines(extras.problems)],
    ['rollouts', rolloutLines(extras.rollouts)],
    ['queue', queueLine(status.queue)],
    ['workers', workersLine(status.workers)],
    ['hosts', hostsLine(status.hosts)],
    ['per second', ratesLine(status.rates)],
    ['runs', runsLine(status.outcomes)],
    ['failed', failedLine(status.outcomes)],
    ['refused', refusalSummaryLines(status.refusals, view)],
    ['confirmed', confirmationsLine(status)],
    ['profiles', profilesLines(status.profiles, view)],
    ['helper', status.profiles?.hasHelper === false ? 'none' : breakerLine(status.breaker, view)],
    ['discovery', status.discoveries.flatMap((each) => discoveryLines(each, view))],
    ['events', logLines(status.log)],
    ['webhooks', webhookStatusLines(extras.webhooks)],
    ['keys', status.credentials.map((each) => credentialLine(each, view))],
  ];
}

function readyLine({ ready, notReadyBecause }: GetStatusResponse): StyledText {
  if (ready) return { text: 'yes', style: 'good' };
  return { text: `no: ${printable(notReadyBecause)}`, style: 'bad' };
}

function nodeKeysLine({ nodeKeys }: GetStatusResponse): StyledText {
  if (!nodeKeys?.enrolmentClosed) return printable(nodeKeys?.mode ?? '');
  const text =
    'enrolment is closed after a restore or a failover; check the bindings, then run "slipway identity open"';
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
  return `${detail.join(', ')} (last minute)`;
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
