// The `slipway backup` command.

import type { Command } from 'commander';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import { addConnectionOptions } from '../../connection/options.ts';
import {
  collectKeyOption,
  mixedRecipientsWarning,
  type RecipientOptions,
  readRecipients,
} from '../../site/backup/age-keys.ts';
import { offlineReadLines } from '../../site/backup/offline-read.ts';
import { withProgress } from '../../site/backup/progress.ts';
import type { Backup, BackupOptions } from '../../site/backup/write-backup.ts';
import { writeBackup } from '../../site/backup/write-backup.ts';
import { nameCas } from '../../site/ca/rotation.ts';
import { caKinds, sitePaths } from '../../site/file-table.ts';
import { findSite, siteOption } from '../../site/find.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends Omit<BackupOptions, 'recipients'>, RecipientOptions {
  readonly site?: string;
}

/** Node secrets can be private keys, and a site can have one for each node. */
const maxListedKeys = 50;
const lackOfSpace = ['ENOSPC', 'EDQUOT', 'EFBIG'];

export function defineBackup(backup: Command, terminal: Terminal): void {
  addConnectionOptions(backup, 'provisioner', '30s')
    .addOption(siteOption())
    .option('--force', 'replace FILE if it exists, unless the new backup would not give a working site')
    .option('--recipient <KEY>', 'encrypt to this age public key (repeatable)', collectKeyOption)
    .option(
      '--recipients-file <FILE>',
      'encrypt to the age public keys in this file (repeatable)',
      collectKeyOption,
    )
    .addHelpText(
      'after',
      "\nWithout connection options, it uses the site's own address and certs/operator.pem.",
    )
    .action(async (name: string, options: Options) => {
      const recipients = await readRecipients(options, terminal);
      const mixed = mixedRecipientsWarning(recipients);
      if (mixed !== undefined) terminal.err(`warning: ${mixed}\n`);
      const site = findSite(options, terminal);
      const file = expandHome(name, terminal.env);
      const written = await withProgress(terminal, (output, progress) =>
        writeBackup(site, file, { ...options, recipients }, output, progress),
      ).catch((cause: unknown) => {
        if (!lackOfSpace.includes(errorCode(cause) ?? '')) throw cause;
        const message = `cannot write the backup to ${file}: ${messageOf(cause)}. No file was replaced`;
        throw new CommandError(printable(message), { cause });
      });
      for (const line of summaryLines(site, written, recipients)) terminal.out(`${printable(line)}\n`);
      if (recipients.length === 0 && file.endsWith('.age'))
        terminal.err(`warning: ${printable(file)} is not encrypted, despite its name; pass --recipient\n`);
      const copies = written.keys.site;
      if (copies.length > 0 && !copies.includes(sitePaths.siteCaKey))
        terminal.err(
          `warning: the site CA's key is not offline: the site and this backup have it as ${printable(copies.join(', '))}. To keep it offline, move every copy away and replace the backup.\n`,
        );
      if (written.faults.length > 0) throw new CommandError(describeFaults(written));
    });
}

function describeFaults({ file, keptFile, faults }: Backup): string {
  const kept = keptFile === undefined ? '' : `${keptFile} was kept. `;
  return [
    'the backup would not give a working site, because the site has these faults:',
    ...faults.map((each) => `  ${each}`),
    `${kept}The site's data is saved in ${file}. Keep your earlier backups, correct the faults, and back up again.`,
  ]
    .map((line) => printable(line))
    .join('\n');
}

function summaryLines(
  site: string,
  { file, counts, source, offlineRead, keys, leftOut, faults }: Backup,
  recipients: readonly string[],
): string[] {
  const encryption =
    recipients.length === 0
      ? 'is not encrypted. To encrypt it, pass --recipient'
      : `is encrypted with age for ${count(recipients.length, 'recipient')}`;
  return [
    `${faults.length === 0 ? 'Backed up' : 'Saved the faulty site'} ${site} to ${file}. It has private keys and ${encryption}.`,
    `  files: ${counts.files}`,
    `  store: ${count(counts.records, 'node record')}, ${count(counts.keyedEntries, 'keyed entry', 'keyed entries')} and ${count(counts.events, 'event')}, from ${source}`,
    ...offlineReadLines(offlineRead),
    'Private keys in the backup:',
    ...caKinds.map((kind) => `  ${nameCas([kind])}: ${list(keys[kind])}`),
    `  other: ${list(keys.other)}`,
    'Left out:',
    ...leftOut.map((each) => `  ${each}`),
  ];
}

function list(names: readonly string[]): string {
  const shown = names.slice(0, maxListedKeys).join(', ') || 'none';
  return names.length > maxListedKeys ? `${shown} and ${names.length - maxListedKeys} more` : shown;
}
