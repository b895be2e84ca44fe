// A minimal service for tests that kill it: sends one request to a helper and prints "answered". Usage:
// helper-service.ts PROGRAM [persistent]

import { createHelper } from '../../services/provisioner/content/helper/site-helper.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { inputOf } from './helper-support.ts';

const [program = '', mode] = process.argv.slice(2);
const helper = createHelper({
  command: [program],
  mode: mode === 'persistent' ? 'persistent' : 'exec',
  timeoutMs: 60_000,
  concurrency: 1,
  env: process.env,
  clock: systemClock,
  log: silentLogger(),
});
await helper.ask(inputOf(), new AbortController().signal);
process.stdout.write('answered\n');
