// Formats `slipway why` to fit one screen: a headline, the host's waits with advice, and its recent runs.

import { HostState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  type GetHostResponse,
  Host,
  type Run,
  type Wait,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { routeOf } from '../../../shared/model/route.js';
import { count } from '../../../shared/text.js';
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
import { describeProblems, upkeepFields } from './upkeep.js';

/** A 24-line terminal, less one line for the prompt. */
const screenLines = 23;

export function whyLines(response: GetHostResponse, view: View): string[] {
  const { host = Host.create(), waits, runs } = response;
  const headlineRun = headlineRunOf(response);
  const upkeep = formatFields(upkeepFields(response, view), view);
  const isCheckingIn = Number(response.record?.lastSeenAt) >= Number(host.lastSightedAt);
  const summary = [
    ...describeProblems(response).flatMap(({ heading, details }) => [
      ...paragraph(heading, details, 'bad', view),
      '',
    ]),
    ...headlineLines(response, headlineRun, view),
    // A check-in is later than the last sighting, and has its own line.
    ...stateLines(isCheckingIn ? { ...host, lastSightedAt: undefined } : host, waits, view),
    ...(response.binding?.nodeKey
      ? indented(`Node key: ${describeBinding(response.binding, view)}.`, 0, view.columns)
      : []),
    ...(upkeep.length === 0 ? [] : ['', ...upkeep]),
    ...hostRefusalLines(response, view),
    ...waitLines(waits, headlineRun, view),
  ];
  if (runs.length === 0) return summary;
  const maxLines = view.columns === undefined ? Number.POSITIVE_INFINITY : screenLines - summary.length - 1;
  return [...summary, '', ...runHistoryLines(response, headlineRun, maxLines, view)];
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

function stateLines(host: Host, waits: readonly Wait[], view: View): string[] {
  const route = host.address === '' ? '' : `Route: ${routeOf(host.address)}.`;
  const text = `${describeState(host, waits, view)} ${route}`.trim();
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

function waitLines(waits: readonly Wait[], headlineRun: Run | undefined, view: View): string[] {
  const lines = describeWaits(waits, headlineRun, view).flatMap(({ heading, details }, index) => {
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
 */
export function describeWaits(
  waits: readonly Wait[],
  headlineRun: Run | undefined,
  view: View,
): { readonly heading: string; readonly details: readonly string[] }[] {
  return waits.map(({ cause, until, message }, index) => {
    const lead = index === 0 ? 'Waiting for' : 'Also waiting for';
    const deadline = until === undefined ? '' : `, ${formatDeadline(until, view)}`;
    const explanation = summariseLines(withoutRunMessage(message, headlineRun));
    const parts = explanation === '' ? [] : explanation.split(/ (?=What to do: )/);
    return { heading: `${lead} ${describeWaitCause(cause)}${deadline}.`, details: parts.map(sentence) };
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
