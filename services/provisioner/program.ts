// Runs the provisioner as a service process, with configuration loading and logging.

import { runService } from '../../shared/process/run-service.ts';
import { createApp } from './app.ts';
import { loadProvisionerConfig, type ProvisionerConfig } from './config.ts';

/** Runs the provisioner until it receives a stop signal. */
export function runProvisioner(process: NodeJS.Process): Promise<void> {
  return runService<ProvisionerConfig>(
    {
      name: 'provisioner',
      load: loadProvisionerConfig,
      logging: ({ site, loglevel, logfile }) => ({ service: 'provisioner', site, level: loglevel, logfile }),
      nofile: ({ workers }) => 4 * workers,
      start: (config, log) => createApp(config, log, { env: process.env }),
    },
    process,
  );
}
