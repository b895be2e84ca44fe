// A test fixture that creates mock nodes with a fake disk, a fake clock and a fake registry.

import { randomBytes, randomUUID } from 'node:crypto';
import type { MockBootCredentials } from '../../../services/mock-node/boot/boot-credentials.ts';
import { MockPlatform } from '../../../services/mock-node/platform/mock-platform.ts';
import { Node, type NodeOptions, type Phase } from '../../../services/mock-node/swarm/node.ts';
import type { Agent } from '../../../shared/agent/core/agent.ts';
import type { Call } from '../../../shared/agent/core/call.ts';
import { NodeStore } from '../../../shared/agent/state/node-store.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { type Identity, parseIdentity, type RunId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { agentConfiguration } from '../agent-configurations.ts';
import { CrashingFiles } from '../fakes/crashing-files.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { FakeRegistry } from '../fakes/fake-registry.ts';

export class NodeHarness {
  readonly identity = parseIdentity('web-1') as Identity;
  readonly directory = '/nodes/web-1';
  readonly clock = new FakeClock();
  readonly files = new CrashingFiles();
  readonly registry = new FakeRegistry();
  /** The phases that the nodes have entered, in order. */
  readonly phases: Phase[] = [];
  /** The number of calls to cutConnections. */
  cuts = 0;
  /** The number of boots that opened the store. */
  opened = 0;
  /** The number of boots that released their credentials. */
  released = 0;
  /** The credentials for the next boot. */
  credentials: MockBootCredentials = {
    certificate: undefined,
    token: undefined,
    secret: undefined,
    provisioningByDefault: false,
    registry: this.registry,
    release: () => {
      this.released++;
    },
  };

  newNode(changes: Partial<NodeOptions> = {}): Node {
    const { identity, directory, files, clock } = this;
    return new Node({
      identity,
      host: '',
      port: 7430,
      version: '1.0',
      platform: new MockPlatform({
        identity,
        directory,
        files,
        upgradable: true,
        upgradeTimeMs: 1_000,
        clock,
      }),
      boots: new Semaphore(1),
      downMs: 100,
      newCredentials: async () => this.credentials,
      newCsr: () => Promise.reject(new Error('unexpected call to newCsr')),
      newStore: () => {
        this.opened++;
        return new NodeStore({ identity, directory, files, disk: new Semaphore(4) });
      },
      randomBytes,
      newEventId: randomUUID,
      clock,
      random: () => 0.5,
      log: silentLogger(),
      onPhase: (_from, to) => this.phases.push(to),
      onCommitted: () => {},
      cutConnections: () => this.cuts++,
      ...changes,
    });
  }

  /** Returns a call to the node's current boot. */
  callTo(node: Node, run: RunId): Call {
    const caller = {
      identity: this.identity,
      boot: agentOf(node).identify().bootId,
      proof: '',
      site: 'default',
      provisioner: 'p1',
      run,
      fence: 1n,
    };
    return { caller, signal: new AbortController().signal };
  }

  /** Commits a configuration whose digest is `digestOf(version)`. */
  async configure(node: Node, runId: RunId, version = 1): Promise<void> {
    const configurationJson = `{"version":"${version}"}`;
    await agentOf(node).configure(
      this.callTo(node, runId),
      agentConfiguration({ digest: digestOf(version), configurationJson }),
    );
  }
}

/** @param version one digit */
export function digestOf(version: number): string {
  return `${'0'.repeat(63)}${version}`;
}

/** @throws Error if the node is down */
export function agentOf(node: Node): Agent {
  if (node.agent === undefined) throw new Error('the node is down');
  return node.agent;
}
