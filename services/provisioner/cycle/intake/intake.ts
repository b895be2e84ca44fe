// Handles each event from discovery: checks its node key, and passes it to the scheduler, the confirmations and the records, in that order.

import type { BootId } from '../../../../shared/model/identity.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import type { Conflict, HostEvent, NodeEvent } from '../../model/node-event.ts';
import type { Runtime } from '../../model/runtime.ts';
import {
  leftUnadmitted,
  notAdmitted,
  reportedConfigured,
  sightedUnlessRestarted,
} from '../../state/records/changes.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { Scheduler, Verdict } from '../queue/scheduler.ts';
import type { IdleStreams } from './idle-streams.ts';
import { Incumbents, type LivenessCheck } from './incumbents.ts';
import type { Reports } from './reports.ts';

export interface IntakeOptions extends Pick<Runtime, 'clock' | 'log' | 'events' | 'signal'> {
  readonly scheduler: Pick<Scheduler, 'handle' | 'hostReader'>;
  readonly reports: Pick<Reports, 'handle'>;
  readonly records: Pick<NodeRecords, 'update' | 'upsert'>;
  readonly idleStreams: Pick<IdleStreams, 'sighted' | 'unwanted'>;
  /** Checks the event's node key. */
  readonly gate?: { admits(event: NodeEvent): boolean };
  /** Takes the events of a configured node whose ephemeral name was forgotten, and reprovisions it. */
  readonly readmission?: { takes(event: HostEvent): boolean };
  /** Each receives the accepted events, after the record has been updated. */
  readonly followers?: readonly { consider(event: HostEvent): void }[];
  readonly isStillThere: LivenessCheck;
}

export class Intake {
  readonly #options: IntakeOptions;
  readonly #incumbents: Incumbents;

  constructor(options: IntakeOptions) {
    this.#options = options;
    this.#incumbents = new Incumbents(options.isStillThere, options.clock);
    options.signal.addEventListener('abort', () => this.#incumbents.stop());
  }

  /** @param isOutdated true for a cached report that a later event has overtaken; it can still confirm its run */
  handle(event: NodeEvent, isOutdated = false): void {
    if (event.type !== 'CONFLICT') this.#apply(event, isOutdated);
    else if (this.#options.gate?.admits(event) !== false) this.#publishConflict(event);
  }

  #apply(event: HostEvent, isOutdated: boolean, deadBoot?: BootId): void {
    const { scheduler, reports, idleStreams, gate, readmission, followers = [], log } = this.#options;
    if (readmission?.takes(event)) return;
    if (gate?.admits(event) === false) {
      idleStreams.unwanted(event);
      return;
    }
    const verdict: Verdict = isOutdated ? { kind: 'OUTDATED' } : scheduler.handle(event, deadBoot);
    if (verdict.kind === 'CONTESTED') this.#checkIncumbent(verdict.incumbent, event);
    idleStreams.sighted(event);
    const lookup = reports.handle(event, verdict.kind);
    const passOn = () => {
      if (verdict.kind !== 'ACCEPTED') return;
      this.#record(event);
      for (const follower of followers) follower.consider(event);
    };
    if (lookup === undefined) passOn();
    lookup
      ?.then(passOn)
      .catch((err) =>
        log.error({ event: 'node_event_failed', err }, 'cannot handle an event from discovery'),
      );
  }

  /** Stores the data that provisioning events lack: the node's certificate, version and labels, and nodes without a host. */
  #record(event: HostEvent): void {
    const { scheduler, records } = this.#options;
    const { identity } = event.node;
    const host = scheduler.hostReader.get(identity);
    switch (event.type) {
      case 'STARTUP':
      case 'SIGHTED':
      case 'UPGRADED':
        records.upsert(identity, (record) =>
          host ? sightedUnlessRestarted(record, host.node) : notAdmitted(record, event.node),
        );
        return;
      case 'SHUTDOWN':
      case 'EXPIRED':
      case 'PROVISIONED':
        if (host === undefined) records.update(identity, (record) => leftUnadmitted(record, event));
        if (event.type === 'PROVISIONED')
          records.update(identity, (record) => reportedConfigured(record, event));
    }
  }

  /** Resolves a competing claim to an identity: it is a conflict if the incumbent still answers, else a new boot. */
  #checkIncumbent(
    { node, left }: Extract<Verdict, { kind: 'CONTESTED' }>['incumbent'],
    event: HostEvent,
  ): void {
    const { address: newcomerAddress, bootId: newcomerBootId } = event.node;
    const onResult = (isAlive: boolean) => {
      if (isAlive) this.#publishConflict({ type: 'CONFLICT', node, newcomerAddress, newcomerBootId });
      else this.#apply(event, this.#isOvertaken(event, node.bootId), node.bootId);
    };
    // Nodes that call home share addresses, and a node that announced its stop has not stalled.
    const isReboot = newcomerAddress === node.address && !isCallHome(node.address);
    this.#incumbents.check(node, onResult, !isReboot && left === undefined);
  }

  /** Returns true if the event's own discovery service gave the host a third boot while the incumbent was checked. */
  #isOvertaken({ node }: HostEvent, deadBoot: BootId): boolean {
    const current = this.#options.scheduler.hostReader.get(node.identity)?.node;
    if (current?.discovery !== node.discovery) return false;
    return current.bootId !== deadBoot && current.bootId !== node.bootId;
  }

  #publishConflict({ node: { identity, address, bootId }, newcomerAddress, newcomerBootId }: Conflict): void {
    const newcomer = { newcomerAddress, newcomerBootId };
    this.#options.events.publish({ type: 'NODE_CONFLICT', identity, address, bootId, ...newcomer });
  }
}
