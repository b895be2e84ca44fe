// A minimal service for tests that kill it: sends one request to a helper and prints "answered". Usage:
// helper-service.ts PROGRAM [persistent]

import { createHelper } from '../../services/provisioner/content/helper/site-helper.js';
import { systemClock } from '../../shared/async/clock.js';
import { silentLogger } from '../../shared/telemetry/logger.js';
import { inputOf } from './helper-support.js';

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
