// Runs `slipway restore --dry-run`.

import type { ProfileFacts } from '../../../services/provisioner/offline/inspect-site.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import { offlineReadLines } from '../../site/backup/offline-read.ts';
import { cancelOnStop, withProgress } from '../../site/backup/progress.ts';
import type { Decryption } from '../../site/backup/read-archive.ts';
import { type DryRun, dryRunRestore } from '../../site/restore/dry-run.ts';
import type { Terminal } from '../../terminal.ts';

const outsideNote = ' (a backup has no files from outside the site)';

/** @throws CommandError if the backup would not give a working site */
export async function runDryRun(
  file: string,
  decryption: Decryption | undefined,
  terminal: Terminal,
): Promise<void> {
  const result = await withProgress(terminal, (output, shown) =>
    cancelOnStop(output, shown, (progress) => dryRunRestore(file, decryption, output, progress)),
  );
  for (const warning of result.warnings) terminal.err(`warning: ${printable(warning)}\n`);
  for (const line of dryRunLines(result, decryption !== undefined)) terminal.out(`${printable(line)}\n`);
  if (result.faults.length === 0) return;
  const problems = result.faults.map(
    ({ message, isOutside }) => `  ${printable(message)}${isOutside ? outsideNote : ''}`,
  );
  throw new CommandError(
    [`${file} would not give a working site. Nothing was changed.`, ...problems].join('\n'),
  );
}

/** Returns the lines for standard output, which may contain a backup's unprintable text. */
function dryRunLines({ manifest, provisioner, faults }: DryRun, isEncrypted: boolean): string[] {
  const { created, offlineRead, directory, release, files, leftOut } = manifest;
  const facts: [label: string, value: string][] = [
    ['site', `${provisioner?.name ?? 'unknown'}, from ${directory}`],
    ['taken', `${created}, by Slipway ${release}`],
    ['encrypted', isEncrypted ? 'yes' : 'no'],
    // One entry is the store.
    ['files', `${files.length - 1}`],
    ...storeFacts(provisioner),
    ...profileFacts(provisioner?.profiles),
  ];
  if (provisioner?.usesVault) facts.push(['node CA', 'in Vault, which was not contacted']);
  if (faults.length === 0) facts.push(['keys', 'they match their certificates, and the chains verify']);
  return [
    'The backup has:',
    ...facts.map(([label, value]) => `  ${`${label}:`.padEnd(14)}${value}`),
    ...offlineReadLines(offlineRead),
    'It left out:',
    ...leftOut.map((each) => `  ${each}`),
    ...(faults.length === 0 ? ['The backup would give a working site. Nothing was changed.'] : []),
  ];
}

function storeFacts(provisioner: DryRun['provisioner']): [string, string][] {
  if (provisioner?.store === undefined) return [['store', 'not loaded']];
  const { store, secretValues } = provisioner;
  const facts: [string, string][] = [
    ['names', `${store.boundNames} bound, ${store.retiredNames} retired`],
    ['node records', `${store.records}`],
  ];
  if (secretValues > 0) facts.push(['stored', count(secretValues, 'value of a secret', 'values of secrets')]);
  return facts;
}

function profileFacts(profiles: ProfileFacts | undefined): [string, string][] {
  if (profiles === undefined) return [['profiles', 'none loaded']];
  const { publication, secrets, nodeSecretFiles } = profiles;
  const origin =
    publication === undefined
      ? 'the profiles file'
      : `revision ${shortRevision(publication.id)}, which ${publication.by} published at ${new Date(publication.at).toISOString()}`;
  const detail =
    nodeSecretFiles === undefined
      ? 'outside the site and not checked'
      : `with ${count(nodeSecretFiles, 'file')} for single nodes`;
  return [
    ['profiles', `${profiles.count}, from ${origin}`],
    ['secrets', nodeSecretFiles === 0 ? `${secrets}` : `${secrets}, ${detail}`],
  ];
}
