// Wires the discovery service to its files, listeners and metrics.

import { systemClock } from '../../shared/async/clock.ts';
import { systemLookup } from '../../shared/net/lookup.ts';
import { eventLoopMeter } from '../../shared/process/event-loop-meter.ts';
import type { App } from '../../shared/process/run-process.ts';
import { ShutdownPhases } from '../../shared/process/shutdown.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { Metrics } from '../../shared/telemetry/metrics.ts';
import { type Addresses, Listeners } from './api/listeners.ts';
import type { DiscoveryConfig } from './config.ts';
import { type Dependencies, Discovery } from './discovery.ts';
import { openFiles } from './files.ts';
import { registerExpiryMetric } from './metrics.ts';
import { GrpcProber } from './probes/identify.ts';
import { readTargetFile } from './probes/targets.ts';

/** A running discovery service. */
export interface DiscoveryApp extends App, AsyncDisposable {
  readonly addresses: Addresses;
}

/**
 * Starts the service and resolves when it is ready.
 *
 * @param overrides replaces real dependencies in tests
 * @throws ListenError if an address cannot be bound; ConfigError if a configured file cannot be used
 */
export async function createApp(
  config: DiscoveryConfig,
  log: Logger,
  overrides: Partial<Dependencies> = {},
): Promise<DiscoveryApp> {
  const { clock = systemClock, readText = readTargetFile } = overrides;
  const files = await openFiles(config, { clock, log, readText });
  const { tls, tokens } = files;
  const measureLoop = eventLoopMeter();
  const dependencies: Dependencies = {
    clock,
    lookup: systemLookup,
    readText,
    prober: new GrpcProber({
      clock,
      insecure: config.tls.mode === 'insecure',
      timeoutMs: config.probe_timeout,
    }),
    tokens,
    busyMs: () => measureLoop().activeMs,
    ...overrides,
  };
  const metrics = new Metrics({ site: config.site, service: 'discovery' });
  registerExpiryMetric(metrics, () => tls && (tls.files.current.expiresAt - clock.now()) / 1000);
  const discovery = new Discovery(config, dependencies, metrics, log);
  const listeners = new Listeners(config, tls, metrics, log);
  try {
    await listeners.open(discovery, dependencies, files);
    await discovery.start();
  } catch (error) {
    discovery.stop();
    await listeners.close(0);
    files.close();
    throw error;
  }
  const phases = new ShutdownPhases()
    .add('not ready', () => listeners.setServing(false))
    .add('cycles', () => discovery.stop())
    .add('listeners', (leftMs) => listeners.close(leftMs))
    .add('certificates', () => files.close());
  listeners.setServing(true);
  const stop = async () => {
    await phases.run(config.shutdown_grace, log);
  };
  return { addresses: listeners.addresses, stop, [Symbol.asyncDispose]: stop };
}
