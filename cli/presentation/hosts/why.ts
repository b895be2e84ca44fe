// Formats `slipway why` to fit one screen: the node's health and findings, then its last run, its waits and its history.

import type { Finding } from '../../../shared/gen/slipway/provisioner/v1/findings.js';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { HostState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  type GetHostResponse,
  Host,
  type Run,
  type Wait,
  WaitCause,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { displayAddress, routeOf } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import {
  type DescribedFinding,
  describeFindings,
  healthOf,
  healthStyles,
  verdictOf,
} from '../describe/findings.js';
import { stateName } from '../describe/states.js';
import { describeWaitCause } from '../describe/wait-causes.js';
import { describeBinding } from '../fleet/identities.js';
import { hostRefusalLines } from '../fleet/refusals.js';
import { formatFields } from '../text/fields.js';
import { summariseLines } from '../text/multiline.js';
import { sentence } from '../text/sentence.js';
import { colourise, type Style } from '../text/style.js';
import { formatClock, formatSince, formatSpan, formatTime } from '../text/time.js';
import type { View } from '../text/view.js';
import { indented } from '../text/wrap.js';
import { describeActivationFailure } from './activation-failure.js';
import { headline, headlineRunOf, isActive } from './headline.js';
import { runHistoryLines } from './run-history.js';
import { upkeepFields } from './upkeep.js';

/** A 24-line terminal, less one line for the prompt. */
const screenLines = 23;
const advicePrefix = 'What to do: ';

export function whyLines(response: GetHostResponse, view: View): string[] {
  const { runs, record } = response;
  const headlineRun = headlineRunOf(response);
  const waits = openWaits(response);
  const upkeep = formatFields(upkeepFields(response, view), view);
  const summary = [
    ...diagnosisLines(response, view),
    ...headlineLines(response, headlineRun, view),
    ...stateLines(response, waits, view),
    ...(response.binding?.nodeKey
      ? indented(`Node key: ${describeBinding(response.binding, view)}.`, 0, view.columns)
      : []),
    ...(upkeep.length === 0 ? [] : ['', ...upkeep]),
    ...hostRefusalLines(response, view),
    ...waitLines(describeWaits(waits, headlineRun, record?.findings ?? [], view), view),
  ];
  if (runs.length === 0) return summary;
  const maxLines = view.columns === undefined ? Number.POSITIVE_INFINITY : screenLines - summary.length - 1;
  return [...summary, '', ...runHistoryLines(response, headlineRun, maxLines, view)];
}

/** Returns the verdict and a paragraph for each finding. An older provisioner sends none. */
function diagnosisLines(response: GetHostResponse, view: View): string[] {
  const { record } = response;
  const health = record && healthOf(record);
  if (record === undefined || health === undefined) return [];
  const paragraphs = describeHostFindings(response, view).flatMap(({ heading, style, details, advice }) => [
    ...indented(heading, 0, view.columns).map((text) => colourise({ text, style }, view)),
    ...[...details, advice].filter(Boolean).flatMap((line) => indented(line, 2, view.columns)),
  ]);
  return [
    colourise({ text: verdictOf(record), style: healthStyles[health] ?? 'title' }, view),
    ...paragraphs,
    '',
  ];
}

/** Describes a host's findings, without the message of a run that the headline shows in full. */
export function describeHostFindings({ record }: GetHostResponse, view: View): DescribedFinding[] {
  const findings = (record?.findings ?? []).map((each) =>
    each.details === record?.message ? { ...each, details: '' } : each,
  );
  return describeFindings(findings, view);
}

/** A confirmed node's hold only absorbs late sightings, so the node does not wait for its end. */
export function openWaits({ waits, record }: GetHostResponse): Wait[] {
  return waits.filter(({ cause }) => record?.state !== NodeState.CONFIRMED || cause !== WaitCause.HOLD);
}

/** Returns the headline, followed by the hook output if an activation has failed since the last confirmation. */
function headlineLines(response: GetHostResponse, headlineRun: Run | undefined, view: View): string[] {
  const title = headline(response, view);
  const failure = describeActivationFailure(response.runs, view);
  if (failure === undefined) return paragraph(title, [], 'title', view);
  if (headlineRun?.confirmation === Confirmation.ACTIVATION_FAILED) {
    return paragraph(title, failure.output, 'title', view);
  }
  return [...paragraph(title, [], 'title', view), ...paragraph(failure.summary, failure.output, 'bad', view)];
}

function paragraph(heading: string, body: readonly string[], style: Style, view: View): string[] {
  const text = body.length === 0 ? sentence(heading) : `${heading}:`;
  return [
    ...indented(text, 0, view.columns).map((line) => colourise({ text: line, style }, view)),
    ...body.flatMap((line) => indented(line, 2, view.columns)),
  ];
}

function stateLines(
  { host = Host.create(), record }: GetHostResponse,
  waits: readonly Wait[],
  view: View,
): string[] {
  const address = record?.address || host.address;
  const route =
    address === '' ? '' : `Address: ${printable(displayAddress(address))}. Route: ${routeOf(address)}.`;
  const isIdle = record?.state === NodeState.CONFIRMED && waits.length === 0;
  const text = `${isIdle ? '' : describeState(host, waits, view)} ${route}`.trim();
  return text === '' ? [] : indented(text, 0, view.columns);
}

/** Returns the state, failure count and last sighting, except those that the headline or a wait already shows. */
export function describeState(host: Host, waits: readonly Wait[], view: View): string {
  const isInWaits = (text: string) => waits.some(({ message }) => message.includes(text));
  const failures = `${count(host.failuresInARow, 'run')} in a row`;
  const sentences = [
    isActive(host) ? '' : describeIdleState(host, view),
    host.failuresInARow < 2 || isInWaits(failures) ? '' : `${failures} have failed.`,
    host.lastSightedAt === undefined || isInWaits('last sighted')
      ? ''
      : `Last sighted ${formatTime(host.lastSightedAt, view)}.`,
  ];
  return sentences.filter((text) => text !== '').join(' ');
}

function describeIdleState({ state, stateSince }: Host, view: View): string {
  // A released host is not scheduled, which says nothing about its node.
  if (stateSince === undefined || state === HostState.RELEASED) return '';
  return `The host has been ${stateName(state)} ${formatSince(stateSince, view)}.`;
}

function waitLines(waits: ReturnType<typeof describeWaits>, view: View): string[] {
  const lines = waits.flatMap(({ heading, details }, index) => {
    const style = index === 0 ? 'busy' : undefined;
    return [
      ...indented(heading, 0, view.columns).map((text) => colourise({ text, style }, view)),
      ...details.flatMap((detail) => indented(detail, 2, view.columns)),
    ];
  });
  return lines.length === 0 ? [] : ['', ...lines];
}

/**
 * Returns a heading for each wait, with its explanation and advice as separate details.
 *
 * @param headlineRun the run whose message the headline already shows
 * @param findings their advice is not repeated
 */
export function describeWaits(
  waits: readonly Wait[],
  headlineRun: Run | undefined,
  findings: readonly Finding[],
  view: View,
): { readonly heading: string; readonly details: readonly string[] }[] {
  const isRepeated = (part: string) =>
    part.startsWith(advicePrefix) &&
    findings.some(({ advice }) => advice.includes(part.slice(advicePrefix.length)));
  return waits.map(({ cause, until, message }, index) => {
    const lead = index === 0 ? 'Waiting for' : 'Also waiting for';
    const deadline = until === undefined ? '' : `, ${formatDeadline(until, view)}`;
    const explanation = summariseLines(withoutRunMessage(message, headlineRun));
    const parts = explanation === '' ? [] : explanation.split(/ (?=What to do: )/);
    return {
      heading: `${lead} ${describeWaitCause(cause)}${deadline}.`,
      details: parts.filter((part) => !isRepeated(part)).map(sentence),
    };
  });
}

/** Removes the run's message, which the headline already shows, from the provisioner's explanation of a wait. */
function withoutRunMessage(explanation: string, run: Run | undefined): string {
  const quoted = run?.message.replace(/\.$/, '') ?? '';
  return quoted === '' ? explanation : explanation.replace(`: ${quoted}.`, '.');
}

/** Formats the end of a wait, such as `until 14:03:22 (4 min 12 s left)`. */
function formatDeadline(until: Date, view: View): string {
  const remainingMs = until.getTime() - view.now;
  return `until ${formatClock(until, view)} (${remainingMs <= 0 ? 'due now' : `${formatSpan(remainingMs)} left`})`;
}
