// Builds the page of one node from its host, its record and its events.

import type { Event } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { type Binding, BindingState } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import type { GetDeliveryResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
import { type GetHostResponse, Host } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { displayAddress, routeOf } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { isOperatorAction } from '../../connection/audit.js';
import { verdictOf } from '../../presentation/describe/findings.js';
import { describeHostRefusals } from '../../presentation/fleet/refusals.js';
import { describeActivationFailure } from '../../presentation/hosts/activation-failure.js';
import { headline, headlineRunOf } from '../../presentation/hosts/headline.js';
import { upkeepFields } from '../../presentation/hosts/upkeep.js';
import {
  describeHostFindings,
  describeState,
  describeWaits,
  openWaits,
} from '../../presentation/hosts/why.js';
import type { Extra } from '../../presentation/status/extras.js';
import type { Field } from '../../presentation/text/fields.js';
import { sentence } from '../../presentation/text/sentence.js';
import type { StyledText } from '../../presentation/text/style.js';
import { formatTime } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { NodeAction, NodeDetails } from '../protocol.js';
import { deliveryDetails } from './delivery.js';
import { eventRow } from './events.js';
import { healthNameOf } from './health.js';
import { bindingFields } from './identities.js';
import { labelsOf, stateNameOf } from './nodes.js';
import { runTimeline, updateTimelines } from './timeline.js';
import { factsOf, toned } from './tones.js';

export interface NodeSources {
  readonly response: GetHostResponse;
  readonly record: NodeRecord | undefined;
  /** Oldest first. */
  readonly events: readonly Event[];
  readonly delivery: Extra<GetDeliveryResponse>;
}

const maxActivity = 20;

export function nodeDetails(sources: NodeSources, view: View): NodeDetails {
  const { response, record, events, delivery } = sources;
  const { host = Host.create(), runs, binding } = response;
  const isConfirmed = record?.state === NodeState.CONFIRMED;
  const waits = openWaits({ ...response, record });
  const upkeep = upkeepFields({ ...response, record }, view);
  const upkeepNamed = (...names: string[]) => upkeep.filter(([name]) => names.includes(name));
  const { credentials, ...delivered } = deliveryDetails(delivery);
  const explained = describeWaits(waits, headlineRunOf(response), record?.findings ?? [], view);
  return {
    identity: printable(host.identity),
    state: record === undefined ? null : stateNameOf(record.state),
    health: healthNameOf(record),
    verdict: record === undefined ? '' : verdictOf(record),
    findings: describeHostFindings(response, view).map(({ heading, style, details, advice }) => ({
      heading: toned({ text: heading, style }),
      details,
      advice,
    })),
    headline: sentence(headline(response, view)),
    summary: isConfirmed && waits.length === 0 ? '' : describeState(host, waits, view),
    activationFailure: describeActivationFailure(runs, view) ?? null,
    waits: [...describeHostRefusals(response, view), ...explained],
    facts: factsOf(fieldsOf(host, record, upkeepNamed('last seen'), view)),
    key: factsOf(bindingFields(binding, view)),
    configuration: factsOf([
      ['profile', printable(record?.profile ?? '')],
      ['revision', printable(record?.revision ?? '')],
      ...upkeepNamed('condition', 'modified', 'installed', 'delivered', 'last update'),
    ]),
    credentials: factsOf([
      ...credentials,
      ...upkeepNamed('credentials').map(([, lines]): Field => ['expiry', [lines].flat().map(withoutVerb)]),
      ...upkeepNamed('last renewal'),
    ]),
    ...delivered,
    activity: events
      .filter(isOperatorAction)
      .slice(-maxActivity)
      .map((event) => eventRow(event, view))
      .reverse(),
    labels: record === undefined ? [] : labelsOf(record),
    // Run IDs sort by time.
    runs: [...runs.map((run) => runTimeline(run, events, view)), ...updateTimelines(events, view)].sort(
      (a, b) => b.id.localeCompare(a.id),
    ),
    mayBePending:
      response.refusals?.refusals.some(({ nodeKey }) => nodeKey && nodeKey !== binding?.nodeKey) ?? false,
    actions: actionsFor(record, binding),
  };
}

/** The field's name replaces the verb of "expire in 3 d". */
function withoutVerb(line: StyledText): StyledText {
  return typeof line === 'string' ? line : { ...line, text: line.text.replace(/^expire /, '') };
}

function fieldsOf(host: Host, record: NodeRecord | undefined, upkeep: Field[], view: View): Field[] {
  const address = record?.address || host.address;
  const failures = record?.consecutiveFailures ?? host.failuresInARow;
  const returned = formatTime(record?.unexpectedReturnAt, view);
  return [
    ['address', printable(displayAddress(address))],
    ['route', address === '' ? '' : routeOf(address)],
    ['owner', printable(host.owner ?? '')],
    ['version', printable(record?.version || host.version)],
    ['failed', { text: failures === 0 ? '' : `${count(failures, 'run')} in a row`, style: 'bad' }],
    ['next retry', formatTime(record?.nextRetryAt, view)],
    ['confirmed', formatTime(record?.confirmedAt, view)],
    ['returned', { text: returned && `to provisioning mode without a request, ${returned}`, style: 'bad' }],
    ...upkeep,
    ['first seen', formatTime(record?.firstSeenAt, view)],
    ['boot', printable(record?.bootId || host.bootId)],
  ];
}

/** Offers the actions that can succeed in the node's state. */
function actionsFor(record: NodeRecord | undefined, binding: Binding | undefined): NodeAction[] {
  if (binding?.state === BindingState.RETIRED) return ['forget'];
  const canUpdate = record?.state === NodeState.CONFIRMED && binding !== undefined;
  return ['retire', ...runActions(record), ...(canUpdate ? ['update' as const] : [])];
}

/** A failed node may or may not be configured. */
function runActions(record: NodeRecord | undefined): NodeAction[] {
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
