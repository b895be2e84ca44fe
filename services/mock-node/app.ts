// Wires the mock node together (state directory, listeners, nodes and monitor) and stops it in order.

import { join } from 'node:path';
import { CaRecovery } from '../../shared/agent/site-ca/recovery.ts';
import { siteCaService } from '../../shared/agent/site-ca/service.ts';
import { SiteCa } from '../../shared/agent/site-ca/site-ca.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { type Random, systemRandom } from '../../shared/async/random.ts';
import { messageOf } from '../../shared/errors.ts';
import { certificateAuthenticator } from '../../shared/grpc/server/certificate-authenticator.ts';
import type { App } from '../../shared/process/run-process.ts';
import { ShutdownPhases } from '../../shared/process/shutdown.ts';
import { StartError } from '../../shared/process/start-error.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { type Monitor, type Readiness, startMonitor } from '../../shared/telemetry/monitor.ts';
import { defaultRolePatterns } from '../../shared/tls/roles.ts';
import { type Listeners, startListeners } from './api/listeners.ts';
import { RefusedProofs } from './api/refused-proofs.ts';
import { bootCredentials, noLocalTrust } from './boot/boot-credentials.ts';
import { SwarmCallHome } from './boot/call-home.ts';
import { readCredentialFiles } from './boot/credential-files.ts';
import { Registries } from './boot/registries.ts';
import type { MockNodeConfig } from './config.ts';
import type { ActiveFaults } from './faults/active-faults.ts';
import { type FaultConfig, loadFaultConfig } from './faults/fault-config.ts';
import { createMetrics, type MockNodeMetrics } from './metrics.ts';
import { createSwarm } from './nodes.ts';
import type { AssignedPersona } from './personas/assignment.ts';
import { SwarmPersonas } from './personas/swarm-personas.ts';
import { openStateRoot } from './state/root.ts';
import type { Swarm } from './swarm/swarm.ts';

export interface MockNodeOverrides {
  readonly clock?: Clock;
  readonly random?: Random;
}

export interface MockNodeApp extends App {
  readonly swarm: Swarm;
  /** Returns a node's persona, or undefined without --personas. */
  personaOf(index: number): AssignedPersona | undefined;
  /** The faults that are currently injected. */
  readonly faults: ActiveFaults;
}

/** The time allowed for the whole shutdown, and the part of it that nodes have to report SHUTDOWN. */
const shutdownGraceMs = 10_000;
const shutdownReportGraceMs = 3_000;

/** How long a swarm's idle channel to discovery stays open. */
const swarmLingerMs = 2_000;

/**
 * Starts the mock node. Resolves when it is listening, which is before the nodes have booted.
 *
 * @throws ListenError, StartError
 */
export async function createApp(
  config: MockNodeConfig,
  log: Logger,
  overrides: MockNodeOverrides = {},
): Promise<MockNodeApp> {
  const { clock = systemClock, random = systemRandom } = overrides;
  const { discovery } = config;
  let files = readCredentialFiles(config, clock, log);
  const { root, ca } = await openState(config, log);
  const recovery = new CaRecovery({
    ca,
    addresses: () => (discovery ? [discovery] : []),
    clock,
    random,
    log,
  });
  const personas = new SwarmPersonas(config.personas, random);
  if (personas.counts !== undefined)
    log.info({ event: 'personas_assigned', ...personas.counts }, 'personas assigned');
  let swarm: Swarm | undefined;
  ca.onChange(() => {
    for (const index of config.identities.keys()) swarm?.node(index)?.reportNow();
  });
  let listeners: Listeners | undefined;
  let faultConfig: FaultConfig | undefined;
  try {
    const refusedProofs = new RefusedProofs(clock, (message) =>
      log.warn({ event: 'proof_refused' }, message),
    );
    const metrics = createMetrics(() => swarm?.counts ?? noNodes);
    faultConfig = await loadFaultConfig({
      faults: config.faults,
      file: config.faultFile,
      identities: config.identities,
      clock,
      random,
      log,
      onHit: metrics.countFault,
    });
    const { faults, injector } = faultConfig;
    const callHome =
      config.callHome &&
      new SwarmCallHome({
        ...config.callHome,
        identities: config.identities,
        accept: (index, socket) => listeners?.accept(index, socket),
        clock,
        random,
      });
    listeners = await startListeners({
      addressing: callHome ? 'LOOPBACK' : config.addressing,
      callHome,
      listen: config.listen,
      nodes: config.identities.length,
      agentOf: (index) => swarm?.node(index)?.served,
      tls: config.tls,
      authenticator: config.nodeKey && recovery.observe(certificateAuthenticator(defaultRolePatterns, clock)),
      siteCa: siteCaService(ca, log),
      managed: config.managed,
      credentialsOf: (index) => swarm?.node(index)?.serverCredentials,
      injector,
      // Configured faults come first, so they take precedence over a persona's if both would end the call.
      selectEffects: (index, rpc) => [
        ...faults.select(config.identities[index] ?? '', rpc),
        ...personas.selectEffects(index, rpc),
      ],
      connectionHandlingOf: (index) => personas.connectionHandlingOf(index),
      crash: (index) => swarm?.node(index)?.crash(),
      reboot: (index) => swarm?.node(index)?.reboot(),
      onCall: metrics.countCall,
      onProofRefused: () => refusedProofs.record(),
      log,
    });
    const { release } = listeners;
    const registries =
      discovery === undefined
        ? undefined
        : createRegistries(config, discovery, recovery, callHome, clock, log);
    const { tls, shareCertificate, nodeKey } = config;
    const issuer = () =>
      bootCredentials({ ...files, ca, tls, shareCertificate, nodeKey, registries, release, clock });
    let issue = issuer();
    const newCredentials: typeof issue = (...node) => issue(...node);
    const reloadCredentials = () => {
      const previous = files;
      files = readCredentialFiles(config, clock, log);
      if (files.digest === previous.digest) return;
      issue = issuer();
      log.info({ event: 'credentials_reloaded' }, 'the credentials have changed; rebooting the nodes');
      for (const index of config.identities.keys()) swarm?.node(index)?.crash();
    };
    swarm = createSwarm(config, {
      newCredentials,
      ca,
      root,
      personas,
      listeners,
      faults,
      metrics,
      clock,
      random,
      log,
    });
    const monitor = await startMonitorIfEnabled(config, swarm, metrics, log);
    const booting = swarm.start(config.startWithinMs);
    return asApp({
      swarm,
      personas,
      listeners,
      faultConfig,
      registries,
      monitor,
      booting,
      reloadCredentials,
      log,
    });
  } catch (error) {
    faultConfig?.close();
    await listeners?.stop(0);
    throw error;
  }
}

function createRegistries(
  config: MockNodeConfig,
  discovery: string,
  recovery: CaRecovery,
  callHome: SwarmCallHome | undefined,
  clock: Clock,
  log: Logger,
): Registries {
  return new Registries({
    address: discovery,
    tls: config.tls,
    recovery,
    callHome,
    lingerMs: config.identities.length === 1 ? 0 : swarmLingerMs,
    clock,
    warn: (message) => log.warn({ event: 'report_failed' }, message),
  });
}

async function startMonitorIfEnabled(
  config: MockNodeConfig,
  swarm: Swarm,
  { metrics }: MockNodeMetrics,
  log: Logger,
): Promise<Monitor | undefined> {
  if (config.monitorPort === 0) return undefined;
  const ready = (): Readiness =>
    swarm.started ? { ready: true } : { ready: false, why: 'not all nodes have booted yet' };
  return await startMonitor({ host: config.monitorHost, port: config.monitorPort, metrics, ready, log });
}

function asApp(parts: {
  readonly swarm: Swarm;
  readonly personas: SwarmPersonas;
  readonly listeners: Listeners;
  readonly faultConfig: FaultConfig;
  readonly registries: Registries | undefined;
  readonly monitor: Monitor | undefined;
  readonly booting: Promise<void>;
  readonly reloadCredentials: () => void;
  readonly log: Logger;
}): MockNodeApp {
  const { swarm, personas, listeners, faultConfig, registries, monitor, booting, log } = parts;
  // Without a port, nothing else keeps the process alive while no node has a stream.
  const keepAlive = listeners.address === '' ? setInterval(() => {}, 3_600_000) : undefined;
  const stopping = new ShutdownPhases()
    .add('nodes', async () => {
      clearInterval(keepAlive);
      faultConfig.close();
      await swarm.end(shutdownReportGraceMs);
      await booting;
      registries?.close();
    })
    .add('listeners', (leftMs) => listeners.stop(leftMs))
    .add('monitor', () => monitor?.close());
  return {
    swarm,
    personaOf: (index) => personas.personaOf(index),
    faults: faultConfig.faults,
    reload: async () => {
      await faultConfig.readFile();
      parts.reloadCredentials();
    },
    addresses: {
      ...(listeners.address !== '' && { nodes: listeners.address }),
      ...(monitor !== undefined && { monitor: monitor.address }),
    },
    done: swarm.allShutDown,
    stop: async () => {
      await stopping.run(shutdownGraceMs, log);
    },
  };
}

/** The nodes share their connections to discovery, and therefore their CAs, which the first node's folder stores. */
async function openState({ directory, identities, nodeKey }: MockNodeConfig, log: Logger) {
  try {
    const root = await openStateRoot(directory);
    const folder = nodeKey && directory && join(directory, identities[0] ?? '');
    if (folder) await root.files.makeDirectory(folder);
    return { root, ca: new SiteCa(noLocalTrust, folder, log) };
  } catch (cause) {
    throw new StartError(`--dir ${directory ?? ''} cannot be used: ${messageOf(cause)}`, { cause });
  }
}

const noNodes = { STOPPED: 0, DOWN: 0, PROVISIONING: 0, CONFIGURED: 0, STOPPING: 0 } as const;
