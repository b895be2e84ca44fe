// Drops the discovery events of machines that may not use their name, before anything else sees them.

import type { Identity } from '../../../../shared/model/identity.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import { accessOf, keyMismatch, type NamePolicy } from '../../model/binding.ts';
import type { Conflict, HostEvent, NodeEvent, SightedNode } from '../../model/node-event.ts';
import { returnRequester } from '../../model/node-past.ts';
import { findRun, type RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Bindings } from './bindings.ts';
import type { KeyRefusals } from './key-refusals.ts';
import type { Reservations } from './reservations.ts';

export interface GateOptions extends NamePolicy, Pick<Runtime, 'clock' | 'log'> {
  readonly reservations: Pick<Reservations, 'reserve'>;
  readonly bindings: Pick<Bindings, 'get'>;
  readonly recordOf: RecordOf;
  readonly refusals: Pick<KeyRefusals, 'record'>;
  readonly metrics: Metrics;
}

export class Gate {
  readonly #options: GateOptions;
  readonly #unknownKeys;
  readonly #warning: ThrottledWarning;

  constructor(options: GateOptions) {
    this.#options = options;
    this.#unknownKeys = options.metrics.counter({
      name: 'unknown_node_keys_total',
      help: 'Reports from nodes that consider themselves enrolled, but whose name is not bound.',
    });
    this.#warning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'node_key_unknown' }, message),
    );
  }

  /** Returns false if the event must be dropped, and lists its machine as refused. */
  admits(event: NodeEvent): boolean {
    const access = this.#accessOf(event.node);
    if (event.type === 'CONFLICT' && access !== 'BOUND') this.#reserveForNewcomer(event);
    if (event.type === 'CONFLICT') return typeof access === 'string' && this.#admitsNewcomer(event);
    if (access === 'BOUND') return true;
    const { node } = event;
    const isGone = event.type === 'SHUTDOWN' || event.type === 'EXPIRED';
    if (access === 'UNBOUND') {
      if (node.nodeKey === undefined || this.#options.mode === 'off') return true;
      if (node.enrolled && !isGone) this.#countUnknown(node);
      const message = this.#whyUnproven(event);
      const reason = node.enrolled ? 'KEY_UNKNOWN' : 'APPROVAL_REQUIRED';
      if (message !== undefined && !isGone) this.#options.refusals.record(node, { reason, message });
      return message === undefined;
    }
    // A key that may replace the bound one gets a run, and only that run can make it the node.
    if (access === 'REBIND' && event.type !== 'PROVISIONED') return true;
    const isOver = isGone || (event.type === 'PROVISIONED' && event.isReplayed);
    if (!isOver) this.#options.refusals.record(node, access === 'REBIND' ? keyMismatch(node) : access);
    return false;
  }

  #accessOf(node: Pick<SightedNode, 'identity' | 'nodeKey'>) {
    const { bindings, clock } = this.#options;
    return accessOf(bindings.get(node.identity), node, this.#options, clock.now());
  }

  /** A key for an unbound name must not displace a confirmed node, or be confirmed without having enrolled. */
  #whyUnproven(event: HostEvent): string | undefined {
    const record = this.#options.recordOf(event.node.identity);
    if (event.type === 'PROVISIONED') {
      const { runId, configurationDigest } = event;
      const run = runId && (record?.confirmed?.runId === runId ? record.confirmed : findRun(record, runId));
      // A confirmation that a released provisioner recorded has no digest.
      const isKnown =
        run &&
        (run.configurationDigest || (run === record?.confirmed && configurationDigest)) ===
          configurationDigest;
      return isKnown
        ? undefined
        : 'the name is not bound, and the node runs a configuration that is not on record';
    }
    return this.#isExpected(event.node.identity)
      ? undefined
      : 'the name belongs to a confirmed node that has no binding, and this may be another machine';
  }

  /** Reserves a name so that the newcomer's TPM or JWT can be checked, unless an unbound, confirmed node has it. */
  #reserveForNewcomer({ node: { identity }, newcomerKey: nodeKey }: Conflict): void {
    const { tpms, joinRules, reservations } = this.#options;
    const isProvable = tpms?.hashOf(identity) !== undefined || joinRules?.covers(identity);
    if (nodeKey === undefined || !isProvable) return;
    const access = this.#accessOf({ identity, nodeKey });
    if (access === 'UNBOUND' ? this.#isExpected(identity) : typeof access === 'string')
      reservations.reserve(identity, nodeKey);
  }

  #isExpected(identity: Identity): boolean {
    const record = this.#options.recordOf(identity);
    return !record?.expectConfigured || record.returnRequested || returnRequester(record) !== undefined;
  }

  #admitsNewcomer({ node: { identity }, newcomerAddress: address, newcomerKey: nodeKey }: Conflict): boolean {
    const { mode, refusals } = this.#options;
    const access = this.#accessOf({ identity, nodeKey });
    if (access === 'UNBOUND' && mode !== 'off')
      refusals.record(
        { identity, nodeKey, address },
        { reason: 'NAME_CONTESTED', message: 'another machine holds the name' },
      );
    return typeof access === 'string';
  }

  #countUnknown({ identity }: SightedNode): void {
    this.#unknownKeys.inc();
    this.#warning.record(
      (count) =>
        `${identity} reports that it is enrolled, but its name is not bound${count > 1 ? ` (${count} such reports)` : ''}; unless the name was forgotten, the store has lost bindings`,
    );
  }
}
