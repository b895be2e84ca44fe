// Runs a site's discovery and provisioner under systemd, each as a user of its own.

import { execFile } from 'node:child_process';
import { chmodSync, existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../../../shared/errors.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { projectRoot } from '../../files/project-root.ts';
import { type NewFile, writeAtomically } from '../../files/write.ts';
import { unitName, unitPath } from '../access/service-user.ts';
import { type Service, services, siteDirectories, siteFiles } from '../file-table.ts';
import { systemDirectory } from '../layout.ts';

const dataDirectory = '/var/lib/slipway';

/** @throws UsageError if the units could not run a site in this directory */
export function assertSystemdSite(directory: string): void {
  const refuse = (why: string) => new UsageError(`--systemd ${why}. Nothing was changed.`);
  if (resolve(directory) !== systemDirectory)
    throw refuse(`needs ${systemDirectory} as DIR, because the units read it`);
  if (process.geteuid?.() !== 0) throw refuse('needs root');
  if (!existsSync('/run/systemd/system')) throw refuse('needs a machine on which systemd is running');
  for (const program of ['slipway', 'node']) {
    if (!['/usr/local/bin', '/usr/bin'].some((bin) => existsSync(join(bin, program))))
      throw refuse(`needs ${program} in /usr/local/bin or /usr/bin`);
  }
  if (existsSync(join(directory, 'data')))
    throw refuse(
      `keeps the data in /var/lib/slipway: stop the provisioner, and move ${systemDirectory}/data there`,
    );
}

/**
 * Creates the users, gives them their keys and data, and installs the units.
 *
 * @throws CommandError with the output of the step that failed
 */
export async function installUnits(): Promise<void> {
  // The services must be able to enter the directories, whatever root's umask is.
  for (const directory of ['.', siteDirectories.certificates])
    chmodSync(join(systemDirectory, directory), 0o755);
  for (const service of services) {
    const user = unitName(service);
    await run('id', user).catch(() => run('useradd', '--system', '--shell', '/usr/sbin/nologin', user));
    for (const { path, reader, isSecret } of siteFiles)
      if (isSecret && reader === service && existsSync(join(systemDirectory, path)))
        await run('chown', user, path);
  }
  if (existsSync(dataDirectory)) await run('chown', '-hR', `${unitName('provisioner')}:`, dataDirectory);
  for (const unit of unitFiles()) await writeAtomically(unit, true);
  await run('systemctl', 'daemon-reload');
}

/** Enables the units, and starts or restarts them. @throws CommandError */
export async function startUnits(): Promise<void> {
  for (const action of ['enable', 'restart']) await run('systemctl', action, ...services.map(unitName));
}

/** Returns true if systemd has stopped trying to start the service. */
export async function hasUnitFailed(service: Service): Promise<boolean> {
  return await run('systemctl', 'is-failed', '--quiet', unitName(service)).then(
    () => true,
    () => false,
  );
}

/** Returns the units as they are installed. */
export function unitFiles(): NewFile[] {
  return services.map((service) => ({
    path: unitPath(service),
    text: readFileSync(join(projectRoot(), `deploy/systemd/${unitName(service)}.service`), 'utf8'),
    isPrivate: false,
  }));
}

async function run(program: string, ...args: readonly string[]): Promise<void> {
  // After `su`, the PATH may lack the directories of useradd.
  const env = { ...process.env, PATH: `${process.env.PATH ?? '/usr/bin'}:/usr/sbin:/sbin` };
  await promisify(execFile)(program, args, { cwd: systemDirectory, env }).catch((cause: unknown) => {
    const advice = 'The site is written. Fix the cause, and repeat the command with --force.';
    throw new CommandError(`cannot set up the services: ${messageOf(cause).trim()}\n${advice}`, { cause });
  });
}
