// The `slipway token revoke` command, which revokes provisioning tokens at the provisioner or in a file.

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { printable } from '../../../shared/telemetry/printable.ts';
import { emptyRevocationList, parseRevocationEntry } from '../../../shared/trust/revoked-tokens.ts';
import { UsageError } from '../../command-error.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { readTokenFingerprint } from '../../options/token.ts';
import { abbreviationLength } from '../../presentation/tokens.ts';
import { secretsReminder } from '../../site/kubernetes/reminder.ts';
import { enclosingSite } from '../../site/layout.ts';
import { appendToList, readList } from '../../site/revocation-list.ts';
import type { Terminal } from '../../terminal.ts';
import { revokeStored } from './revoke-stored.ts';

export function addRevokeCommand(token: Command, terminal: Terminal): void {
  const command = token
    .command('revoke')
    .description('Revoke provisioning tokens at the provisioner, or in the revoked_tokens file')
    .argument('[TOKEN...]', 'a token or user data file ("-" for standard input), or a fingerprint')
    .addOption(
      new Option(
        '--revoked-tokens <FILE>',
        'add them to the file that the revoked_tokens setting names',
      ).conflicts('json'),
    )
    .option(
      '--id <JTI>',
      'with --revoked-tokens: revoke by the jti claim, if you no longer have the token (repeatable)',
      (id, before: string[] = []) => [...before, id],
    )
    .option('--json', "print the provisioner's response as JSON")
    .addHelpText('after', notes);
  // The provisioner first waits up to 10 s for the settings of each member.
  addConnectionOptions(command, 'provisioner', '30s').action((words: string[], options: Options) =>
    revoke(words, options, terminal),
  );
}

const notes = `
Without --revoked-tokens, the command needs the admin role, and the revocation is permanent. A fingerprint may then be
abbreviated as in "slipway token list".

With it, the services reload the file within a second. If they run on several machines, copy it to each one.`;

interface Options extends ConnectionOptions {
  readonly revokedTokens?: string;
  readonly id?: readonly string[];
  readonly json?: true;
}

async function revoke(words: readonly string[], options: Options, terminal: Terminal): Promise<void> {
  const { revokedTokens: path, id: ids = [] } = options;
  if (words.length + ids.length === 0)
    throw new UsageError('nothing to revoke: pass a token file, a fingerprint or --id');
  if (path === undefined && ids.length > 0)
    throw new UsageError('--id needs --revoked-tokens, because the provisioner revokes only by fingerprint');
  const wordsByHash = new Map<string, string>();
  for (const word of words) wordsByHash.set(await hashOf(word, terminal), word);
  if (path === undefined) await revokeStored([...wordsByHash.keys()], options, terminal);
  else await revokeInFile(path, wordsByHash, ids, terminal);
}

/** Returns the fingerprint that an argument names, or its first digits. A file takes precedence. */
async function hashOf(word: string, terminal: Terminal): Promise<string> {
  const digits = /^(?:sha256:)?([0-9a-f]+)$/i.exec(word)?.[1];
  if (digits === undefined || existsSync(word)) return await readTokenFingerprint(word, terminal);
  if (digits.length >= abbreviationLength && digits.length <= 64) return digits.toLowerCase();
  throw new UsageError(
    `${printable(word)} is neither a file nor a fingerprint, which has ${abbreviationLength} to 64 hex digits`,
  );
}

async function revokeInFile(
  path: string,
  wordsByHash: ReadonlyMap<string, string>,
  ids: readonly string[],
  terminal: Terminal,
): Promise<void> {
  const labels = new Map<string, string>();
  for (const [hash, word] of wordsByHash) {
    const entry = parseRevocationEntry(`sha256:${hash}`);
    if (entry === undefined)
      throw new UsageError(
        `--revoked-tokens needs the whole fingerprint for ${hash}; see "slipway token list --json"`,
      );
    labels.set(entry, printable(word));
  }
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
  for (const line of secretsReminder(enclosingSite(dirname(resolve(path))))) terminal.err(`${line}\n`);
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
