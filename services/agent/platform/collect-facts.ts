// A program that prints the facts of this machine, one JSON object per line. The agent kills it after a
// timeout and keeps the lines printed so far, so the facts that cannot block come first. shared/model/missing-facts.ts
// lists the facts of each step.

import { execFile, execFileSync } from 'node:child_process';
import { writeSync } from 'node:fs';
import * as os from 'node:os';
import { blockDevices } from 'systeminformation/linux/block-devices';
import { cpu } from 'systeminformation/linux/cpu';
import { system } from 'systeminformation/linux/system';
import { ignoreErrors } from '../../../shared/errors.ts';
import { ignoreReloadSignals } from '../../../shared/process/early-signals.ts';
import { restoreLibraryPath } from './library-path.ts';
import { readMachineId } from './machine-id.ts';
import { readInterfaces } from './network-facts.ts';
import { readOsRelease } from './os-release.ts';

ignoreReloadSignals(process);
restoreLibraryPath(process.env);

/** Firmware and systeminformation use these values for "unknown". */
const placeholders =
  /^(?:|-|unknown|computer|docker container|not specified|default string|to be filled by o\.e\.m\.|00:00:00:00:00:00)$/i;

const lookupTimeoutMs = 3_000;

function isUnknown(value: unknown): boolean {
  return value === null || (typeof value === 'string' && placeholders.test(value));
}

async function print(read: () => object | Promise<object>): Promise<void> {
  try {
    // A machine can be named "computer", and its fqdn would otherwise count as missing.
    const known = (name: string, value: unknown) => (name !== 'fqdn' && isUnknown(value) ? undefined : value);
    writeSync(1, `${JSON.stringify(await read(), known)}\n`);
  } catch {
    // A fact that cannot be read is omitted.
  }
}

await print(() => ({
  hostname: os.hostname(),
  machine_id: readMachineId(),
  kernel: { name: os.type(), release: os.release(), version: os.version() },
  os: { architecture: os.machine() },
  cpu: { count: os.cpus().length || undefined, model: os.cpus()[0]?.model },
  memory: { total_bytes: os.totalmem() },
}));

await print(() => ({ os: readOsRelease() }));

// A silent name server delays this lookup, so the other facts do not wait for it.
execFile('hostname', ['-f'], { timeout: lookupTimeoutMs }, (error, stdout) => {
  // A signal means that the timeout ended the lookup.
  if (!error?.signal) void print(() => ({ fqdn: error === null ? stdout.trim() : os.hostname() }));
});

await print(() => ({ network: { interfaces: readInterfaces() } }));

await print(async () => {
  const { manufacturer, model, serial, uuid, virtual, virtualHost } = await system();
  // systemd recognises more hypervisors and containers than systeminformation. It fails on bare metal.
  const detected = ignoreErrors(() => execFileSync('systemd-detect-virt', { encoding: 'utf8' }).trim());
  return {
    dmi: { vendor: manufacturer, product: model, serial_number: serial, uuid },
    virtualization: {
      virtual: detected !== undefined || virtual,
      type: detected ?? virtualHost?.toLowerCase(),
    },
  };
});

await print(async () => ({
  disks: (await blockDevices())
    .filter(({ type }) => type === 'disk')
    .map(({ name, size, physical, model, serial }) => ({
      name,
      size_bytes: Number(size),
      type: physical,
      // Some versions of lsblk pad the model with spaces.
      model: model?.trim(),
      serial_number: serial,
    })),
}));

await print(async () => {
  const { manufacturer, physicalCores, processors } = await cpu();
  return { cpu: { vendor: manufacturer, cores: physicalCores, sockets: processors } };
});
