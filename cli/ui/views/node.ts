// Builds the page of one node from its host, its record and its events.

import type { Event } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { type Binding, BindingState } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import type { GetDeliveryResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { type GetHostResponse, Host } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { displayAddress, routeOf } from '../../../shared/model/route.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { CommandError } from '../../command-error.ts';
import { isOperatorAction } from '../../connection/audit.ts';
import type { History } from '../../presentation/describe/attention.ts';
import { stateFields } from '../../presentation/hosts/details.ts';
import { upkeepFields } from '../../presentation/hosts/upkeep.ts';
import { explainNode } from '../../presentation/hosts/why.ts';
import type { Field } from '../../presentation/text/fields.ts';
import { plainText } from '../../presentation/text/style.ts';
import { formatTime } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Fact, NodeAction, NodeDetails, TonedText } from '../protocol.ts';
import { deliveryDetails } from './delivery.ts';
import { eventRow } from './events.ts';
import { healthNameOf } from './health.ts';
import { bindingFields } from './identities.ts';
import { labelsOf, stateNameOf } from './nodes.ts';
import { runTimeline, updateTimelines } from './timeline.ts';
import { factsOf } from './tones.ts';

export interface NodeSources {
  readonly response: GetHostResponse;
  readonly record: NodeRecord | undefined;
  /** Oldest first. */
  readonly events: readonly Event[];
  readonly delivery: GetDeliveryResponse | CommandError;
  readonly history?: History;
}

/** The operators' actions on a node's page in the dashboard. @limit commands The oldest are omitted. */
const maxActivity = 20;

export function nodeDetails(sources: NodeSources, view: View): NodeDetails {
  const { response, record, events, delivery } = sources;
  const { host = Host.create(), runs, binding } = response;
  const upkeep = upkeepFields({ ...response, record }, view);
  const upkeepNamed = (...names: string[]) => upkeep.filter(([name]) => names.includes(name));
  const { credentials, ...delivered } = deliveryDetails(delivery);
  const explanation = explainNode({ ...response, record }, view, sources.history);
  return {
    identity: printable(host.identity),
    state: record === undefined ? null : stateNameOf(record.state),
    health: healthNameOf(record),
    explanation:
      explanation === undefined ? null : { ...explanation, verdict: plainText(explanation.verdict) },
    states: inHealthColour(
      factsOf([
        ...stateFields({ ...response, record }, view),
        ...upkeepNamed('condition', 'last update', 'last renewal'),
      ]),
      record,
    ),
    facts: factsOf(fieldsOf(host, record, upkeepNamed('last seen'), view)),
    key: factsOf(bindingFields(binding, view)),
    configuration: factsOf([
      ['profile', printable(record?.profile ?? '')],
      ['revision', printable(shortRevision(record?.revision ?? ''))],
      ...upkeepNamed('modified'),
    ]),
    credentials: factsOf([
      ...credentials,
      ...expiryFields(record, upkeepNamed('installed', 'delivered', 'credentials')),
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

/** The field `credentials` starts with the earliest expiry, which repeats that of a listed credential. */
function expiryFields(record: NodeRecord | undefined, fields: Field[]): Field[] {
  if (!record?.installation?.credentials.some(({ expiresAt }) => expiresAt !== undefined)) return fields;
  return fields
    .toReversed()
    .map(([name, lines]) => (name === 'credentials' ? ['note', [lines].flat().slice(1)] : [name, lines]));
}

/** Shows the findings of a failing node in the colour of that health, even if they are only warnings. */
function inHealthColour(facts: Fact[], record: NodeRecord | undefined): Fact[] {
  if (record?.health !== NodeHealth.FAILING) return facts;
  const recolour = (line: TonedText): TonedText =>
    line.tone === 'warning' ? { ...line, tone: 'bad' } : line;
  return facts.map((fact) =>
    fact.name === 'findings' ? { ...fact, lines: fact.lines.map(recolour) } : fact,
  );
}

function fieldsOf(host: Host, record: NodeRecord | undefined, upkeep: Field[], view: View): Field[] {
  const address = record?.address || host.address;
  const returned = formatTime(record?.unexpectedReturnAt, view);
  return [
    ['address', printable(displayAddress(address))],
    ['route', address === '' ? '' : routeOf(address)],
    ['owner', printable(host.owner ?? '')],
    ['version', printable(record?.version || host.version)],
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
