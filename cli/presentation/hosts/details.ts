// Formats `slipway host` and `slipway why --verbose`: a node's findings, states, waits, credentials and runs.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type GetHostResponse,
  Host,
  WaitCause,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { displayAddress, routeOf } from '../../../shared/model/route.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { findingLines, healthOf, healthStyles } from '../describe/findings.ts';
import { outcomeName } from '../describe/outcomes.ts';
import { styledState } from '../describe/states.ts';
import { describeWaitCause } from '../describe/wait-causes.ts';
import { describeBinding } from '../fleet/identities.ts';
import { styledNodeState } from '../fleet/lines.ts';
import { hostRefusalLines } from '../fleet/refusals.ts';
import { type Field, formatFields } from '../text/fields.ts';
import { joinLines, summariseLines } from '../text/multiline.ts';
import { colourise, plainText, type StyledText } from '../text/style.ts';
import { formatSince, formatTime } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { positionOrStep } from './rows.ts';
import { activationFailureLines, describeEarlierRuns, runTable } from './runs.ts';
import { upkeepFields } from './upkeep.ts';

export function hostDetails(response: GetHostResponse, view: View): string[] {
  const { host = Host.create(), record, runs } = response;
  const health = record && healthOf(record);
  const address = record?.address || host.address;
  const fields: Field[] = [
    ['health', health === undefined ? '' : { text: health, style: healthStyles[health] }],
    ...stateFields(response, view),
    ['address', printable(displayAddress(address))],
    ['route', address === '' ? '' : routeOf(address)],
    ['boot', printable(host.bootId)],
    ['version', printable(host.version)],
    ...upkeepFields(response, view),
    ['node key', describeBinding(response.binding, view)],
    ['certificate', Buffer.from(host.certificateSha256).toString('hex')],
    ['discovery', printable(host.discovery)],
    ['owner', printable(host.owner ?? '')],
    ['admitted', formatTime(host.admittedAt, view)],
    ['run', printable(host.runId)],
    ['last run', outcomeName({ outcome: host.lastOutcome, reason: host.lastReason })],
    ['', joinLines(host.lastMessage)],
    ['history', describeEarlierRuns(response, view)],
  ];
  return [
    colourise({ text: printable(host.identity), style: 'title' }, view),
    ...formatFields(fields, view),
    ...(runs.length === 0 ? [] : ['', ...runTable(runs, view)]),
  ];
}

/** Returns the codes, states and waits behind a node's health. The dashboard shows them too. */
export function stateFields(response: GetHostResponse, view: View): Field[] {
  const { host = Host.create(), record, runs } = response;
  const failures = host.failuresInARow;
  return [
    ['findings', findingLines(record?.findings ?? [], view)],
    ['refusals', hostRefusalLines(response, view)],
    ['state', record === undefined ? stateLine(host, view) : recordLines(record, view)],
    ['scheduling', record === undefined || host.state === HostState.RELEASED ? '' : stateLine(host, view)],
    ['until', formatTime(host.stateUntil, view)],
    ['waiting for', waitLines(response, view)],
    ['sighted', formatTime(host.lastSightedAt, view)],
    ['failed', failures === 0 ? '' : `${count(failures, 'run')} in a row`],
    ['activation', activationFailureLines(runs, view)],
  ];
}

function waitLines({ waits, record }: GetHostResponse, view: View): string[] {
  // A confirmed node's hold only absorbs late sightings, so the node does not wait for its end.
  const open = waits.filter(({ cause }) => record?.state !== NodeState.CONFIRMED || cause !== WaitCause.HOLD);
  return open.flatMap(({ cause, until, details = '' }) => {
    const heading = [describeWaitCause(cause), formatTime(until, view)].filter(Boolean).join(', ');
    const explanation = summariseLines(details);
    return explanation === '' ? [heading] : [heading, `  ${explanation}`];
  });
}

function recordLines(record: NodeRecord, view: View): StyledText[] {
  const { text, style } = styledNodeState(record);
  const parts = [text, formatSince(record.stateSince, view), printable(record.reason)];
  // A finding usually has the record's message as its details.
  const isShown = record.findings.some(({ details }) => details === record.message);
  return [{ text: parts.filter(Boolean).join(', '), style }, isShown ? '' : summariseLines(record.message)];
}

function stateLine(host: Host, view: View): StyledText {
  const state = styledState(host.state, positionOrStep(host));
  const time = host.state === HostState.RELEASED ? '' : formatSince(host.stateSince, view);
  return {
    text: [plainText(state), time].filter(Boolean).join(', '),
    style: typeof state === 'string' ? undefined : state.style,
  };
}
