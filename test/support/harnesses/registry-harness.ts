// A test fixture that builds a node registry with a fake clock and a fake prober, and records its events.

import type { Announcement, Outcome } from '../../../services/discovery/model/announcement.ts';
import type { NodeEvent } from '../../../services/discovery/model/node-event.ts';
import type { ConflictResolverOptions } from '../../../services/discovery/registry/conflict-resolver.ts';
import { Registry } from '../../../services/discovery/registry/registry.ts';
import { SightingSlots } from '../../../services/discovery/registry/sighting-slots.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import {
  type BootId,
  type Identity,
  newBootId,
  newRunId,
  parseIdentity,
} from '../../../shared/model/identity.ts';
import { FakeClock, settle } from '../fakes/fake-clock.ts';
import { FakeProber } from '../fakes/fake-prober.ts';

export interface RegistryHarnessOptions {
  readonly maxNodes?: number;
  readonly maxNodesPerSource?: number;
  readonly provisionedRetentionMs?: number;
  readonly slots?: number;
  /** If set, receives the events, and the harness does not record them. */
  readonly emit?: (event: NodeEvent) => void;
  readonly onTakeover?: ConflictResolverOptions['onTakeover'];
}

/** One boot of a node that sends reports. */
export interface Boot {
  readonly identity: Identity;
  readonly bootId: BootId;
  /** The hash of the certificate that signs its reports and that its agent serves, or empty without TLS. */
  readonly certificateSha256: string;
  readonly address: string;
  sequence: bigint;
}

export const leaseMs = 30_000;

export class RegistryHarness {
  readonly clock = new FakeClock();
  readonly prober = new FakeProber();
  readonly events: NodeEvent[] = [];
  readonly registry: Registry;
  readonly stop = new AbortController();

  constructor(options: RegistryHarnessOptions = {}) {
    this.registry = new Registry({
      clock: this.clock,
      maxNodes: options.maxNodes ?? 10_000,
      maxNodesPerSource: options.maxNodesPerSource ?? 0,
      provisionedRetentionMs: options.provisionedRetentionMs ?? 600_000,
      slots: new SightingSlots(options.slots ?? 10),
      prober: this.prober,
      limiter: new Semaphore(4),
      conflictIntervalMs: 60_000,
      signal: this.stop.signal,
      emit: options.emit ?? ((event) => this.events.push(event)),
      ...(options.onTakeover && { onTakeover: options.onTakeover }),
    });
  }

  /** Returns a boot whose agent responds to probes at its address. */
  boot(name: string, address?: string, certificateSha256?: string): Boot {
    const boot = this.unreachableBoot(name, address, certificateSha256);
    this.prober.place(boot.address, boot);
    return boot;
  }

  /** Returns a boot whose agent does not respond to probes. */
  unreachableBoot(name: string, address = '10.0.0.1:7430', certificateSha256 = ''): Boot {
    const identity = parseIdentity(name);
    if (identity === undefined) throw new Error(`invalid identity: ${name}`);
    return { identity, bootId: newBootId(), certificateSha256, address, sequence: 0n };
  }

  /** Submits the boot's next report. */
  report(boot: Boot, type: Announcement['type'], over: Partial<Announcement> = {}): Outcome {
    boot.sequence = over.sequence ?? boot.sequence + 1n;
    return this.registry.submit(announcement(boot, type, over));
  }

  /** Returns and clears the recorded events, formatted as `TYPE identity at host`. */
  takeEvents(): string[] {
    return this.events
      .splice(0)
      .map(({ type, node }) => `${type} ${node.identity} at ${node.address.split(':')[0]}`);
  }

  /** Advances time and ticks the registry once per second, as the service does. */
  async advance(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 1000) {
      await this.clock.advance(Math.min(1000, ms - passed));
      this.registry.tick();
      await settle();
    }
  }
}

export function announcement(
  { identity, bootId, certificateSha256, address, sequence }: Boot,
  type: Announcement['type'],
  over: Partial<Announcement> = {},
): Announcement {
  return {
    source: 'REPORTED',
    type,
    eventId: newBootId(),
    identity,
    bootId,
    component: 'provision_mode_server',
    version: '1.0.0',
    labels: {},
    sequence,
    digest: `${bootId} ${type} ${sequence}`,
    certificateSha256,
    address,
    origin: address.split(':')[0] ?? '',
    runId: type === 'PROVISIONED' ? newRunId() : undefined,
    configurationDigest: type === 'PROVISIONED' ? 'ab'.repeat(32) : '',
    reply: { leaseMs, nextReportMs: 10_000 },
    ...over,
  };
}
