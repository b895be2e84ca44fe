// Runs discovery as a process: configuration, logging and startup.

import { runService } from '../../shared/process/run-service.ts';
import { createApp } from './app.ts';
import { type DiscoveryConfig, loadDiscoveryConfig } from './config.ts';

/** Runs discovery until a stop signal arrives. */
export function runDiscovery(process: NodeJS.Process): Promise<void> {
  return runService<DiscoveryConfig>(
    {
      name: 'discovery',
      load: loadDiscoveryConfig,
      logging: ({ site, loglevel, logfile }) => ({ service: 'discovery', site, level: loglevel, logfile }),
      nofile: openFilesNeeded,
      start: (config, log) => createApp(config, log),
    },
    process,
  );
}

/** Returns the number of file descriptors that nodes and probes can take, plus a margin for consumers and files. */
export function openFilesNeeded(config: DiscoveryConfig): number {
  const streams = config.max_streams + config.max_keep_open_streams;
  // Each target probe allows eight conflict probes. The accept queue holds 4096 connections, and api/listeners.ts
  // allows 1024 anonymous and 1024 authenticated ones besides the streams.
  return 9 * config.probe_concurrency + streams + 4096 + 2 * 1024 + 256;
}
