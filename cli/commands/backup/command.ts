// The `slipway backup` command.

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { readSnapshot } from '../../../services/provisioner/offline/restore.js';
import { errorCode } from '../../../shared/errors.js';
import { expandHome } from '../../../shared/files/home.js';
import { syncFolder } from '../../../shared/files/replace-file.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { productVersion } from '../../../shared/telemetry/version.js';
import { count } from '../../../shared/text.js';
import { CommandError, UsageError } from '../../command-error.js';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.js';
import { assertNoneExist } from '../../files/write.js';
import {
  archivePaths,
  assertWithinLimits,
  isArchive,
  readArchive,
  writeArchive,
} from '../../site/backup/archive.js';
import { readStore } from '../../site/backup/read-store.js';
import { listOutside, listSite } from '../../site/backup/site-contents.js';
import { findSite, siteOption } from '../../site/find.js';
import { layoutOf, mounts, stagingPrefix } from '../../site/layout.js';
import type { Terminal } from '../../terminal.js';

interface Options extends ConnectionOptions {
  readonly site?: string;
  readonly force?: true;
}

export function defineBackup(backup: Command, terminal: Terminal): void {
  addConnectionOptions(backup, 'provisioner', '30s')
    .addOption(siteOption())
    .option('--force', 'replace FILE if it exists')
    .addHelpText(
      'after',
      "\nWithout connection options, it uses the site's own address and operator certificate.",
    )
    .action(async (name: string, options: Options) => {
      const site = findSite(options, terminal);
      const file = await checkDestination(expandHome(name, terminal.env), site, options);
      const staging = mkdtempSync(join(dirname(file), stagingPrefix));
      await writeBackup({ site, file, staging }, options, terminal).finally(() =>
        rmSync(staging, { recursive: true, force: true }),
      );
    });
}

/** Returns the real path. */
async function checkDestination(name: string, site: string, { force }: Options): Promise<string> {
  const refuse = (why: string) => new UsageError(`cannot write the backup to "${name}": ${why}`);
  const [path, root] = [resolve(name), realpathSync(site)];
  if (name === '-' || statSync(path, { throwIfNoEntry: false })?.isFile() === false)
    throw refuse('name a regular file');
  if (!existsSync(dirname(path))) throw refuse('its directory does not exist');
  const file = join(realpathSync(dirname(path)), basename(path));
  if (layoutOf(site) === 'compose' && mounts.some((mount) => isWithin(file, realpathSync(join(root, mount)))))
    throw refuse('a container mounts that directory, and the backup has every key. Choose another one.');
  if (isWithin(file, root) && existsSync(file) && !(await isArchive(file)))
    throw refuse('it is a file of the site');
  if (!force) await assertNoneExist([file]);
  return file;
}

async function writeBackup(
  { site, file, staging }: Record<'site' | 'file' | 'staging', string>,
  options: Options,
  terminal: Terminal,
): Promise<void> {
  const created = terminal.now().toISOString();
  const contents = await listSite(site);
  const describe = (name: string) => {
    const { size, mode } = statSync(join(site, name));
    return { name, size, path: join(archivePaths.site, name), mode: mode & 0o777 };
  };
  const files = contents.files.map(describe);
  const directories = contents.directories.map(describe).map(({ path, mode }) => ({ path, mode }));
  assertWithinLimits(files);
  // The copies cannot change between their checksums and the packing.
  for (const { name, path } of files) copy(join(site, name), join(staging, path));
  const snapshot = join(staging, archivePaths.store);
  const source = await readStore(site, snapshot, options, terminal);
  if (source.isAbsent && existsSync(file))
    throw new CommandError(`${file} was kept, because the site has no store: ${source.from} does not exist`);
  const { records, rows, last, removed } = await readSnapshot(snapshot);
  const leftOut = [...source.leftOut, ...contents.leftOut, ...(await listOutside(site))];
  const packed = join(staging, 'backup.tar.gz');
  const about = { release: productVersion(), created, directory: site, leftOut, directories };
  await writeArchive(packed, staging, [...files.map(({ path }) => path), archivePaths.store], about);
  await readArchive(packed);
  if (!options.force) await assertNoneExist([file]);
  renameSync(packed, file);
  await syncFolder(dirname(file));
  const lines = [
    `Backed up ${site} to ${file}. It has the site's private keys and is not encrypted.`,
    `  files: ${files.length}`,
    `  store: ${count(records.length, 'node record')}, ${count(rows.length, 'keyed entry', 'keyed entries')} and ${count(last - removed, 'event')}, from ${source.from}`,
    'Left out:',
    ...leftOut.map((each) => `  ${each}`),
  ];
  terminal.out(lines.map((line) => `${printable(line)}\n`).join(''));
}

function copy(from: string, to: string): void {
  try {
    mkdirSync(dirname(to), { recursive: true });
    copyFileSync(from, to);
  } catch (cause) {
    if (errorCode(cause) !== 'EACCES') throw cause;
    throw new CommandError(
      `no backup was written: this user cannot read ${printable(from)}. Run the command as root.`,
      { cause },
    );
  }
}
