// Formats `slipway why` to fit one screen: a headline, the host's waits with advice, and its recent runs.

import { HostState } from '../../shared/gen/slipway/provisioner/v1/host.js';
import {
  type GetHostResponse,
  Host,
  type Run,
  type Wait,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { printable } from '../../shared/telemetry/printable.js';
import { stateInWords } from '../describe/states.js';
import { describeWaitCause } from '../describe/wait-causes.js';
import { count } from '../text/count.js';
import { summariseLines } from '../text/multiline.js';
import { colourise, type Style } from '../text/style.js';
import { formatClock, formatSince, formatSpan, formatTime } from '../text/time.js';
import type { View } from '../text/view.js';
import { indented } from '../text/wrap.js';
import { describeActivationFailure } from './activation-failure.js';
import { positionOrStep } from './rows.js';
import { runHistoryLines } from './run-history.js';

/** A 24-line terminal, less one line for the prompt. */
const screenLines = 23;

export function whyLines(response: GetHostResponse, view: View): string[] {
  const { host = Host.create(), waits, runs } = response;
  const standing = [
    ...stateLines(host, waits, view),
    ...activationLines(runs, view),
    ...waitLines(host, waits, view),
    '',
  ];
  const room = view.columns === undefined ? Number.POSITIVE_INFINITY : screenLines - standing.length;
  return [...standing, ...runHistoryLines(response, room, view)];
}

function stateLines(host: Host, waits: readonly Wait[], view: View): string[] {
  const place = positionOrStep(host);
  const where =
    host.state === HostState.RUNNING && place !== '' ? ` at ${place}` : place === '' ? '' : ` (${place})`;
  const time = host.stateSince === undefined ? '' : timeIn(host.state, host.stateSince, view);
  const first = `${printable(host.identity)} ${stateInWords(host.state)}${where}${time}.`;
  const failed = `${count(host.failuresInARow, 'run')} in a row`;
  // The provisioner's message may already include the count.
  const isSaid = host.failuresInARow < 2 || waits.some(({ message }) => message.includes(failed));
  const row = isSaid ? [] : [`${failed} have failed.`];
  const sighted =
    host.lastSightedAt === undefined ? [] : [`Last sighted ${formatTime(host.lastSightedAt, view)}.`];
  return [
    ...indented(first, 0, view.columns).map((text) => colourise({ text, style: 'title' }, view)),
    ...indented([...row, ...sighted].join(' '), 0, view.columns).filter((line) => line !== ''),
  ];
}

function activationLines(runs: readonly Run[], view: View): string[] {
  const failure = describeActivationFailure(runs, view);
  if (failure === undefined) return [];
  const { summary, output } = failure;
  const heading = indented(`${summary}${output.length === 0 ? '.' : ':'}`, 0, view.columns);
  return [
    '',
    ...heading.map((text) => colourise({ text, style: 'bad' }, view)),
    ...output.flatMap((line) => indented(line, 2, view.columns)),
  ];
}

function timeIn(state: HostState, begun: Date, view: View): string {
  return state === HostState.RELEASED
    ? `: it was released ${formatTime(begun, view)}`
    : `, ${formatSince(begun, view)}`;
}

function waitLines(host: Host, waits: readonly Wait[], view: View): string[] {
  const [first, ...others] = waits;
  if (first === undefined) {
    const nothing =
      host.state === HostState.RELEASED ? 'It waits for nothing: it is done with.' : 'It waits for nothing.';
    return ['', nothing];
  }
  return [
    '',
    ...waitOf('It waits for', first, 'busy', view),
    ...others.flatMap((wait) => waitOf('Then also for', wait, undefined, view)),
  ];
}

function waitOf(
  lead: string,
  { cause, until, message }: Wait,
  style: Style | undefined,
  view: View,
): string[] {
  const when = until === undefined ? '' : `, ${limit(until, view)}`;
  const head = indented(`${lead} ${describeWaitCause(cause)}${when}.`, 0, view.columns);
  const parts = message === '' ? [] : summariseLines(message).split(/ (?=What to do: )/);
  return [
    ...head.map((text) => colourise({ text, style }, view)),
    ...parts.flatMap((part) => indented(sentence(part), 2, view.columns)),
  ];
}

/** Formats the end of a wait, such as `until 14:03:22 (4 min 12 s left)`. */
function limit(until: Date, view: View): string {
  const left = until.getTime() - view.now;
  const at = formatClock(until, view);
  return left <= 0 ? `until ${at}, which is now` : `for ${formatSpan(left)} more, until ${at}`;
}

/** Adds a full stop unless the text already ends with punctuation. */
function sentence(text: string): string {
  return /[.!?:]$/.test(text) ? text : `${text}.`;
}
