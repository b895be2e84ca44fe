// Starts a second provisioner with the settings of the stack's first, plus overrides.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { isReady } from '../../../cli/demo/launch/scrape.ts';
import { launch, type ServiceProcess } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';

/** Resolves when the provisioner is ready. It is killed after the test. */
export async function startAnotherProvisioner(
  stack: Stack,
  settings: Readonly<Record<string, unknown>>,
): Promise<ServiceProcess> {
  const ports = await freePorts(['listen', 'monitor']);
  const config = join(stack.directory, 'provisioner-2.yaml');
  const ownFolder = join(stack.directory, 'provisioner-2-data');
  writeFileSync(
    config,
    stringify({
      ...parse(readFileSync(stack.configFile('provisioner'), 'utf8')),
      listen: `127.0.0.1:${ports.listen}`,
      monitor_port: ports.monitor,
      data_dir: ownFolder,
      ...settings,
    }),
  );
  const started = await launch({
    service: 'provisioner',
    args: ['--config', config],
    logFile: join(stack.directory, 'provisioner-2.log'),
  });
  onTestFinished(async () => void (await started.end('SIGKILL')));
  await until(() => isReady(ports.monitor), { what: 'the other provisioner is ready', timeoutMs: 60_000 });
  return started;
}
