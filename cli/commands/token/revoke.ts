// The `slipway token revoke` command, which adds provisioning tokens to the services' revocation list.

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { printable } from '../../../shared/telemetry/printable.js';
import { emptyRevocationList, parseRevocationEntry } from '../../../shared/trust/revoked-tokens.js';
import { UsageError } from '../../command-error.js';
import { readTokenFingerprint } from '../../options/token.js';
import { appendToList, readList } from '../../site/revocation-list.js';
import type { Terminal } from '../../terminal.js';

export function addRevokeCommand(token: Command, terminal: Terminal): void {
  token
    .command('revoke')
    .description('Revoke provisioning tokens by adding them to the revoked_tokens file')
    .argument('[FILE...]', 'token files ("-" for standard input)')
    .requiredOption('--revoked-tokens <FILE>', 'the file that the revoked_tokens setting names')
    .option(
      '--id <JTI>',
      'revoke by the jti claim, if you no longer have the token (repeatable)',
      (id, before: string[] = []) => [...before, id],
    )
    .addHelpText(
      'after',
      '\nThe services reload the file within a second. If they run on several machines, copy it to each one.',
    )
    .action((files: string[], options: Options) => revoke(files, options, terminal));
}

interface Options {
  readonly revokedTokens: string;
  readonly id?: readonly string[];
}

async function revoke(files: readonly string[], options: Options, terminal: Terminal): Promise<void> {
  const { revokedTokens: path, id: ids = [] } = options;
  if (files.length + ids.length === 0) throw new UsageError('nothing to revoke: pass a token file or --id');
  const labels = new Map<string, string>();
  for (const file of files)
    labels.set(`sha256:${await readTokenFingerprint(file, terminal)}`, printable(file));
  for (const id of ids) labels.set(entryOfId(id), `--id ${id}`);

  const isNew = !existsSync(path);
  const listed = isNew ? new Set() : await readList(path);
  const date = terminal.now().toISOString().slice(0, 10);
  const lines = [...labels]
    .filter(([entry]) => !listed.has(entry))
    .map(([entry, label]) => `${entry}  # ${date} ${label.replaceAll(/\s/g, ' ')}\n`);
  if (lines.length > 0) await appendToList(path, (isNew ? emptyRevocationList : '') + lines.join(''));
  for (const [entry, label] of labels) {
    terminal.out(`${label}  ${listed.has(entry) ? 'already revoked' : 'revoked'} as ${entry}\n`);
  }
  if (isNew) {
    terminal.err(
      `created ${path}: set revoked_tokens to it in discovery and the provisioner, and restart them\n`,
    );
  }
}

function entryOfId(id: string): string {
  const entry = parseRevocationEntry(`jti:${id}`);
  if (entry === undefined)
    throw new UsageError('--id: expected 1 to 256 ASCII characters without spaces or "#"');
  return entry;
}
