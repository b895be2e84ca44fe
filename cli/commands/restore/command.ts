// The `slipway restore` command.

import { existsSync, readdirSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { ignoreErrors } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { collectKeyOption, readIdentities } from '../../site/backup/age-keys.ts';
import { offlineReadLines, storeTimeOf } from '../../site/backup/offline-read.ts';
import { cancelOnStop, withProgress } from '../../site/backup/progress.ts';
import { checkDecryption, type Decryption } from '../../site/backup/read-archive.ts';
import { isIncidental } from '../../site/backup/site-contents.ts';
import { removeAbandonedStaging } from '../../site/backup/staging.ts';
import { nameCas, readRotations } from '../../site/ca/rotation.ts';
import { contextOf, type SavedContext, saveSiteContext } from '../../site/context.ts';
import { sitePaths } from '../../site/file-table.ts';
import { restoreCommands } from '../../site/kubernetes/advice.ts';
import { siteFile } from '../../site/layout.ts';
import type { NewerCas } from '../../site/restore/newer-cas.ts';
import { type RestoredSite, type RestoreOptions, restoreSite } from '../../site/restore/restore-site.ts';
import { assumeOption } from '../../site/revocations.ts';
import { type ContainerEngine, findContainerEngine } from '../../site/runtime/container-engine.ts';
import { installSite } from '../../site/runtime/runtime.ts';
import { assertSystemdSite } from '../../site/runtime/systemd.ts';
import { readEnrolment } from '../../site/settings.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends Omit<RestoreOptions, 'decryption'> {
  readonly identity?: readonly string[];
  readonly dryRun?: true;
}

export function defineRestore(restore: Command, terminal: Terminal): void {
  restore
    .option('--identity <FILE>', 'decrypt with the age keys in this file (repeatable)', collectKeyOption)
    .option('--dry-run', 'check in a temporary directory that the backup gives a working site; needs no DIR')
    .option(
      '--systemd',
      'also install and start the services as systemd units; needs root, and /etc/slipway as DIR',
    )
    .addOption(
      new Option(
        '--compose',
        'prepare the site for "docker compose up" (the default for a compose site)',
      ).conflicts('systemd'),
    )
    .addOption(
      new Option(
        '--kubernetes',
        'prepare the site for the Helm chart (the default for such a site)',
      ).conflicts(['systemd', 'compose']),
    )
    .option('--force', 'replace existing files and an existing store, and keep copies of them')
    .addOption(assumeOption())
    .option('--cluster-url-file <FILE>', 'use the PostgreSQL database whose URL is in this file')
    .addOption(
      new Option('--no-cluster', "use data_dir instead of the backup's database").conflicts('clusterUrlFile'),
    )
    .action(async (name: string, directory: string | undefined, options: Options) => {
      if (options.dryRun) {
        const archive = findArchive(name, terminal);
        const decryption = await prepareDecryption(archive, options, terminal);
        if (directory !== undefined)
          terminal.err('warning: a dry run checks only the backup, not DIR or the options for it\n');
        return (await import('./dry-run.ts')).runDryRun(archive, decryption, terminal);
      }
      if (directory === undefined) return restore.error("error: missing required argument 'DIR'");
      if (directory === '') throw new UsageError('DIR is empty. Pass "." for the current directory.');
      const file = findArchive(name, terminal);
      const site = resolve(expandHome(directory, terminal.env));
      if (options.systemd) assertSystemdSite(site);
      const decryption = await prepareDecryption(file, options, terminal);
      removeAbandonedStaging(site, terminal);
      const present = (existsSync(site) ? readdirSync(site) : []).filter(
        (each) => !isIncidental(each) && resolve(site, each) !== file,
      );
      if (present.length > 0 && !options.force)
        throw new CommandError(
          `${site} is not empty. Nothing was changed. To replace the site there and keep a copy of it, pass --force.`,
        );
      const restored = await withProgress(terminal, (output, shown) =>
        cancelOnStop(output, shown, (progress) =>
          restoreSite(file, site, { ...options, decryption }, output, progress),
        ),
      );
      const context = await saveSiteContext(contextOf(site), {
        directory: site,
        wanted: undefined,
        origin: { kind: 'RESTORE', id: restored.id },
        env: terminal.env,
      });
      const engine = restored.runtime === 'compose' ? findContainerEngine(site, terminal) : undefined;
      try {
        await installSite(site, restored.runtime, terminal, { engine, readers: restored.readers });
      } finally {
        // The site is restored even if a unit does not start.
        terminal.out(nextSteps(site, restored, context, engine));
      }
    });
}

/** Returns the absolute path. */
function findArchive(name: string, terminal: Terminal): string {
  const file = resolve(expandHome(name, terminal.env));
  const stats = statSync(file, { throwIfNoEntry: false });
  if (stats?.isDirectory())
    throw new UsageError(`${file} is a directory. If it is an unpacked backup, pack it with tar first.`);
  if (!stats?.isFile()) throw new UsageError(`${file} does not exist, or is not a regular file`);
  return file;
}

async function prepareDecryption(
  file: string,
  { identity = [] }: Options,
  terminal: Terminal,
): Promise<Decryption | undefined> {
  const identities = await readIdentities(identity, terminal);
  const decryption = await withProgress(terminal, (_, progress) =>
    checkDecryption(file, identities, progress.step('Checking the encryption')),
  );
  if (decryption === undefined && identities.length > 0)
    terminal.err(`warning: ${printable(file)} is not encrypted, so --identity was not used\n`);
  return decryption;
}

function openStep(since: string): string {
  return `The store lacks your changes since ${since}. Rollouts are stopped and no new machine can enrol, while enrolled nodes keep renewing.
Run this, and do what it prints:
  slipway identity open --wait
`;
}

/** Without node keys, a site has nothing to open, and cannot compare its nodes. */
function repeatStep(since: string): string {
  return `Rollouts are stopped. Repeat your changes since ${since}: revocations of tokens and operators, and changes of the
profiles, the secrets, the settings and the helper. If you turn node_keys on, then run:
  slipway identity open
`;
}

function nextSteps(
  site: string,
  { manifest, runtime, store, kept, newerCas }: RestoredSite,
  context: SavedContext,
  engine: ContainerEngine | undefined,
): string {
  const { created, offlineRead, leftOut } = manifest;
  const since = storeTimeOf(manifest);
  const list = (lines: readonly string[]) => lines.map((line) => `  ${printable(line)}\n`).join('');
  const start = {
    manual: (['discovery', 'provisioner'] as const).map(
      (name) => `slipway ${name} --config ${quoteWord(siteFile(site, sitePaths[name]))}`,
    ),
    compose: [`${engine?.program} compose up -d --force-recreate    # in the site's directory`],
    kubernetes: restoreCommands(site),
    systemd: [],
  }[runtime];
  const select =
    context.kind === 'saved' && !context.isCurrent ? [`slipway context use ${context.name}`] : [];
  const pending =
    runtime === 'kubernetes'
      ? `The commands below load the store into the volume or database that ${sitePaths.helmValues} chooses.`
      : 'The provisioner loads the store when it first starts.';
  const headline = [`Restored the backup of ${created} to ${site}.`, ...offlineReadLines(offlineRead)];
  return `${headline.join('\n')}
${store === undefined ? pending : `The store is in ${store}.`}
${context.kind === 'saved' ? `The site's context is ${context.name}.` : `No context was saved: ${context.why}.`}
${kept.length === 0 ? '' : `The replaced data is kept in:\n${list(kept)}`}The backup left out:
${list(leftOut)}
${caAdvice(site, newerCas)}
If the certificates have expired or this host has a new name, run "slipway certs renew [--host NAME]".
${runtime === 'systemd' ? 'This command also starts the units. Check the site:' : 'Make sure that the old provisioner is stopped, and start the site:'}
${list([...start, ...select, 'slipway status'])}
${readEnrolment(site).node_keys === 'off' ? repeatStep(since) : openStep(since)}`;
}

function caAdvice(site: string, { kinds, stale, reverted }: NewerCas): string {
  const step = ignoreErrors(() => readRotations(site))?.at(-1)?.step ?? 'finish';
  const lines = [
    kinds.length > 0 && `Kept the current ${nameCas(kinds)}, which changed after the backup.`,
    stale.length > 0 &&
      `These files were missing or damaged, and the backup's copies may not match: ${stale.join(', ')}. Take them from a later backup, or from another machine of the site.`,
    reverted.length > 0 &&
      `The backup does not have the replaced site's ${reverted.join(', ')}. Each of these keys is now among the replaced data. If it is newer or belongs in the site, copy it back with its public file, and restart any running service. If it belongs offline, move it there.`,
    step !== 'finish' &&
      'A CA rotation is unfinished. Continue it with "slipway ca rotate" after the steps below. Until the switch, --skip only the nodes that have already dropped the old site CA.',
  ];
  return (
    lines.filter(Boolean).join('\n') ||
    'If a CA rotation began after this backup, restore a later one, because this one lacks the new keys.'
  );
}
