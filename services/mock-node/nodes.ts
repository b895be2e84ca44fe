// Builds a swarm's nodes from the flags and personas, with shared concurrency limits.

import { randomBytes, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { newCsr } from '../../shared/agent/core/own-keys.ts';
import type { SiteCa } from '../../shared/agent/site-ca/site-ca.ts';
import { NodeKey } from '../../shared/agent/state/node-key.ts';
import { NodeStore } from '../../shared/agent/state/node-store.ts';
import type { Clock } from '../../shared/async/clock.ts';
import type { Random } from '../../shared/async/random.ts';
import { Semaphore } from '../../shared/async/semaphore.ts';
import type { Identity } from '../../shared/model/identity.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import type { Listeners } from './api/listeners.ts';
import type { MockBootCredentials } from './boot/boot-credentials.ts';
import type { MockNodeConfig } from './config.ts';
import type { ActiveFaults } from './faults/active-faults.ts';
import type { MockNodeMetrics } from './metrics.ts';
import type { SwarmPersonas } from './personas/swarm-personas.ts';
import type { Machine } from './platform/agent-facts.ts';
import { managedFactsOf } from './platform/facts.ts';
import { MockManagement } from './platform/management.ts';
import { MockPlatform } from './platform/mock-platform.ts';
import type { StateRoot } from './state/root.ts';
import { loopbackHost } from './swarm/names.ts';
import { Node } from './swarm/node.ts';
import { Swarm } from './swarm/swarm.ts';

/** Higher than the size of the thread pool, to keep all of its threads busy. */
const maxConcurrentDiskUsers = 16;

/**
 * Limits boots at a time, and so per event-loop iteration. Calls to running nodes queue behind boots for the
 * disk. Node.js also accepts only one connection per iteration, so long iterations delay new callers.
 */
const maxConcurrentBoots = 32;

/** Each RSA key generation occupies a thread of the pool that also serves file operations. */
const maxConcurrentKeyGenerations = 2;

export interface SwarmParts {
  readonly newCredentials: (identity: Identity, index: number) => Promise<MockBootCredentials>;
  readonly ca: SiteCa;
  readonly root: StateRoot;
  readonly personas: SwarmPersonas;
  readonly listeners: Listeners;
  readonly faults: ActiveFaults;
  readonly metrics: MockNodeMetrics;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Creates the swarm without starting it. */
export function createSwarm(config: MockNodeConfig, parts: SwarmParts): Swarm {
  const { clock, random, log } = parts;
  const { identities, addressing, advertiseHost } = config;
  const disk = new Semaphore(maxConcurrentDiskUsers);
  const keyGenerations = new Semaphore(maxConcurrentKeyGenerations);
  const boots = new Semaphore(maxConcurrentBoots);
  const version = config.release ?? productVersion();
  return new Swarm({
    count: identities.length,
    clock,
    log,
    newNode: (index, onPhase) => {
      const identity = identities[index];
      if (identity === undefined) throw new Error(`node ${index} has no identity`);
      const behaviour = parts.personas.behaviourOf(index);
      const directory = join(parts.root.directory, parts.personas.personaOf(index)?.machine ?? identity);
      const files = behaviour.wrapFiles(parts.root.files);
      const machine: Machine = config.machines?.[index] ?? { identity, labels: {}, architecture: 'amd64' };
      const { labels, architecture } = machine;
      const packageVersion = behaviour.release ?? version;
      return new Node({
        identity,
        labels,
        host: addressing === 'LOOPBACK' ? loopbackHost(index) : advertiseHost,
        port: parts.listeners.portOf(index),
        version: packageVersion,
        platform: new MockPlatform({
          identity,
          directory,
          files,
          upgradable: behaviour.upgradable ?? config.upgradable,
          upgradeTimeMs: config.upgradeTimeMs,
          ...(config.managed && {
            management: new MockManagement({ architecture, packageVersion, directory, files }),
            facts: () => managedFactsOf(machine, config.facts),
          }),
          failsActivation: (run) => parts.faults.failsActivation(identity, run),
          clock,
        }),
        boots,
        downMs: config.downMs,
        newCredentials: () => nextIteration().then(() => parts.newCredentials(identity, index)),
        newCsr: (subject, signal, type) => keyGenerations.use(() => newCsr(subject, signal, type), signal),
        newStore: () => new NodeStore({ identity, directory, files, disk }),
        openNodeKey: config.nodeKey && (() => disk.use(() => NodeKey.open(files, directory, identity))),
        caTrust: () => parts.ca.trust,
        randomBytes,
        newEventId: randomUUID,
        clock,
        random,
        log,
        onPhase,
        onCommitted: parts.metrics.countConfiguration,
        cutConnections: () => parts.listeners.disconnect(index),
        meanTimeToCrashMs: behaviour.meanTimeToCrashMs,
        decorate: behaviour.decorate,
      });
    },
  });
}
