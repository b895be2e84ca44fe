// Builds the page of one node from its host, its record and its events.

import type { Event } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { type GetHostResponse, Host } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { routeOf } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { describeActivationFailure } from '../../hosts/activation-failure.js';
import { headline, headlineRunOf } from '../../hosts/headline.js';
import { describeState, describeWaits, sentence } from '../../hosts/why.js';
import { describeHostRefusals } from '../../nodes/refusal-lines.js';
import { count } from '../../text/count.js';
import type { Field } from '../../text/fields.js';
import { formatTime } from '../../text/time.js';
import type { View } from '../../text/view.js';
import type { NodeAction, NodeDetails } from '../protocol.js';
import { displayAddress, labelsOf, stateNameOf } from './nodes.js';
import { runTimeline } from './timeline.js';
import { factsOf } from './tones.js';

export interface NodeSources {
  readonly response: GetHostResponse;
  readonly record: NodeRecord | undefined;
  /** The advice for the record's reason. May be empty. */
  readonly advice: string;
  /** Oldest first. */
  readonly events: readonly Event[];
}

export function nodeDetails({ response, record, advice, events }: NodeSources, view: View): NodeDetails {
  const { host = Host.create(), waits, runs } = response;
  const explained = describeWaits(waits, headlineRunOf(response), view);
  const hasAdvice = explained.some(({ details }) => details.some((text) => text.startsWith('What to do: ')));
  return {
    identity: printable(host.identity),
    state: record === undefined ? null : stateNameOf(record.state),
    headline: sentence(headline(response, view)),
    summary: describeState(host, waits, view),
    activationFailure: describeActivationFailure(runs, view) ?? null,
    waits: [...describeHostRefusals(response, view), ...explained],
    advice: hasAdvice || advice === '' ? '' : sentence(`What to do: ${printable(advice)}`),
    facts: factsOf(fieldsOf(host, record, view)),
    labels: record === undefined ? [] : labelsOf(record),
    runs: runs.map((run) => runTimeline(run, events, view)),
    actions: actionsFor(record),
  };
}

function fieldsOf(host: Host, record: NodeRecord | undefined, view: View): Field[] {
  const address = record?.address || host.address;
  const failures = record?.consecutiveFailures ?? host.failuresInARow;
  const expiresAt = record?.credentialExpiresAt;
  const isExpired = expiresAt !== undefined && expiresAt.getTime() < view.now;
  const returned = formatTime(record?.unexpectedReturnAt, view);
  return [
    ['address', displayAddress(address)],
    ['route', address === '' ? '' : routeOf(address)],
    ['owner', printable(host.owner ?? '')],
    ['version', printable(record?.version || host.version)],
    ['failed', { text: failures === 0 ? '' : `${count(failures, 'run')} in a row`, style: 'bad' }],
    ['next retry', formatTime(record?.nextRetryAt, view)],
    ['confirmed', formatTime(record?.confirmedAt, view)],
    ['returned', { text: returned && `to provisioning mode without a request, ${returned}`, style: 'bad' }],
    [
      'credentials',
      {
        text:
          expiresAt === undefined ? '' : `${isExpired ? 'expired' : 'expire'} ${formatTime(expiresAt, view)}`,
        style: isExpired ? 'bad' : undefined,
      },
    ],
    ['first seen', formatTime(record?.firstSeenAt, view)],
    ['boot', printable(record?.bootId || host.bootId)],
  ];
}

/** Offers the actions that can succeed in the node's state. A failed node may or may not be configured. */
function actionsFor(record: NodeRecord | undefined): NodeAction[] {
  switch (record?.state) {
    case NodeState.RUNNING:
      return [];
    case NodeState.CONFIRMED:
    case NodeState.AWAITING_CONFIRMATION:
      return ['reprovision'];
    case NodeState.WAITING:
    case NodeState.DEFERRED:
    case NodeState.REFUSED:
      return ['retry'];
    default:
      return ['reprovision', 'retry'];
  }
}
