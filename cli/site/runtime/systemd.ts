// Runs a site's discovery and provisioner under systemd, each as a user of its own.

import { execFile } from 'node:child_process';
import { chmodSync, existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { ProfileFiles, readProfilesFile } from '../../../services/provisioner/offline/profiles.js';
import { messageOf } from '../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.js';
import { CommandError, UsageError } from '../../command-error.js';
import { projectRoot } from '../../files/project-root.js';
import { type NewFile, writeAtomically } from '../../files/write.js';
import { siteDirectories, sitePaths } from '../file-table.js';
import { systemDirectory } from '../layout.js';
import { readSettings } from '../settings.js';
import { SettingsFile } from '../settings-file.js';

/** The private files of each service, by the name of its unit and user. */
const privateFiles = {
  'slipway-discovery': [`${siteDirectories.certificates}/discovery-key.pem`],
  'slipway-provisioner': [
    `${siteDirectories.certificates}/provisioner-key.pem`,
    sitePaths.signingKey,
    sitePaths.secret,
    sitePaths.token,
    sitePaths.digestKey,
    sitePaths.nodeCaKey,
    sitePaths.sshCaKey,
  ],
};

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
 * Creates the users, gives them their keys, installs the units and starts or restarts them.
 *
 * @throws CommandError with the output of the step that failed
 */
export async function startUnderSystemd(): Promise<void> {
  // The services must be able to enter the directories, whatever root's umask is.
  for (const directory of ['.', siteDirectories.certificates])
    chmodSync(join(systemDirectory, directory), 0o755);
  for (const [name, files] of Object.entries(privateFiles)) {
    await run('id', name).catch(() => run('useradd', '--system', '--shell', '/usr/sbin/nologin', name));
    const present = [...files, ...namedFiles(name)].filter((file) => existsSync(join(systemDirectory, file)));
    await run('chown', '--', name, ...present);
  }
  if (existsSync(dataDirectory)) await run('chown', '-hR', 'slipway-provisioner:', dataDirectory);
  for (const directory of (await secretsDirectories()).filter(existsSync))
    await run('chown', '-hR', '--from=0:0', 'slipway-provisioner', directory);
  for (const unit of unitFiles()) await writeAtomically(unit, true);
  await run('systemctl', 'daemon-reload');
  for (const action of ['enable', 'restart']) await run('systemctl', action, ...Object.keys(privateFiles));
}

/** Returns secrets_dir if it is a directory of its own within the site. After a restore, root owns it. */
async function secretsDirectories(): Promise<string[]> {
  const path = readSettings(systemDirectory, 'provisioner').get('profiles');
  if (path === undefined) return [];
  // The provisioner reports invalid profiles when it starts.
  const file = await readProfilesFile(new ProfileFiles(path), false).catch(() => undefined);
  const directory = resolve(dirname(path), file?.settings.secrets_dir ?? '/');
  const isOwn =
    directory.startsWith(`${systemDirectory}/`) &&
    directory !== join(systemDirectory, siteDirectories.certificates);
  return isOwn ? [directory] : [];
}

/** Returns the units as they are installed. */
export function unitFiles(): NewFile[] {
  return Object.keys(privateFiles).map((name) => ({
    path: `/etc/systemd/system/${name}.service`,
    text: readFileSync(join(projectRoot(), `deploy/systemd/${name}.service`), 'utf8'),
    isPrivate: false,
  }));
}

/** Returns the files that a service's settings name and only root can read, such as a restored webhook secret. */
function namedFiles(unit: string): string[] {
  const program = unit === 'slipway-discovery' ? 'discovery' : 'provisioner';
  const text = readTextFile(join(systemDirectory, sitePaths[program]), maxFileBytes.configuration);
  const { references } = new SettingsFile(program, text, systemDirectory, 'flat');
  return [sitePaths[program], ...references.map(({ file }) => file)].filter((file) => {
    const stats = statSync(join(systemDirectory, file), { throwIfNoEntry: false });
    return stats?.uid === 0 && stats.gid === 0 && (stats.mode & 0o004) === 0;
  });
}

async function run(program: string, ...args: readonly string[]): Promise<void> {
  // After `su`, the PATH may lack the directories of useradd.
  const env = { ...process.env, PATH: `${process.env.PATH ?? '/usr/bin'}:/usr/sbin:/sbin` };
  await promisify(execFile)(program, args, { cwd: systemDirectory, env }).catch((cause: unknown) => {
    const advice = 'The site is written. Fix the cause, and repeat the command with --force.';
    throw new CommandError(`cannot set up the services: ${messageOf(cause).trim()}\n${advice}`, { cause });
  });
}
