// The `slipway token revoke` command, which adds provisioning tokens to the services' revocation list.

import { existsSync } from 'node:fs';
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { messageOf } from '../../shared/errors.js';
import { decodeText } from '../../shared/files/text-file.js';
import { printable } from '../../shared/telemetry/printable.js';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.js';
import {
  emptyRevocationList,
  maxRevocationListBytes,
  parseRevocationEntry,
  type RevocationList,
  RevocationListError,
  readRevocationList,
} from '../../shared/trust/revoked-tokens.js';
import { TrustError } from '../../shared/trust/trust-error.js';
import { CommandError, UsageError } from '../command-error.js';
import { readText } from '../files/read.js';
import type { Terminal } from '../terminal.js';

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

/** @throws UsageError if the list is unreadable or invalid */
export async function readList(path: string): Promise<RevocationList> {
  try {
    return await readRevocationList(path);
  } catch (error) {
    if (!(error instanceof RevocationListError)) throw error;
    throw new UsageError(`--revoked-tokens: ${error.message}`);
  }
}

/** @throws UsageError if the file is not a provisioning token */
export async function readTokenFingerprint(file: string, terminal: Terminal): Promise<string> {
  const text = await readText(file, 'the token', terminal);
  try {
    return readProvisioningToken(text).fingerprint;
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    throw new UsageError(`${file} is not a provisioning token: ${error.message}; nothing was changed`);
  }
}

function entryOfId(id: string): string {
  const entry = parseRevocationEntry(`jti:${id}`);
  if (entry === undefined)
    throw new UsageError('--id: expected 1 to 256 ASCII characters without spaces or "#"');
  return entry;
}

/** Writes in place, which keeps the file's owner and bind mounts, and lets concurrent commands both append. */
export async function appendToList(path: string, lines: string): Promise<void> {
  try {
    const bytes = existsSync(path) ? await readFile(path) : Buffer.of();
    const text = decodeText(bytes);
    const added = text === '' || text.endsWith('\n') ? lines : `\n${lines}`;
    if (Buffer.byteLength(text + added) > maxRevocationListBytes) {
      throw new Error(
        `it would exceed ${maxRevocationListBytes} bytes; remove the entries of expired tokens`,
      );
    }
    // UTF-8 cannot be appended to another encoding.
    if (bytes.equals(Buffer.from(text))) await appendFile(path, added, { flush: true });
    else await writeFile(path, text + added, { flush: true });
  } catch (cause) {
    throw new CommandError(`cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}
