// Runs discovery as a process: configuration, logging and startup.

import { runService } from '../../shared/process/run-service.js';
import { createApp } from './app.js';
import { type DiscoveryConfig, loadDiscoveryConfig } from './config.js';

/** Runs discovery until a stop signal arrives. */
export function runDiscovery(process: NodeJS.Process): Promise<void> {
  return runService<DiscoveryConfig>(
    {
      name: 'discovery',
      load: loadDiscoveryConfig,
      logging: ({ site, loglevel, logfile }) => ({ service: 'discovery', site, level: loglevel, logfile }),
      // Target and conflict probes, the accept queue, open node connections (api/listeners.ts), and a margin.
      nofile: (config) => 9 * config.probe_concurrency + 4096 + 1024 + 256,
      start: (config, log) => createApp(config, log),
    },
    process,
  );
}
