// The `slipway secret` commands, which manage the secrets in a publishing site's store.

import { createReadStream } from 'node:fs';
import { type Command, Option } from 'commander';
import { messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import {
  DeleteSecretResponse,
  SetSecretResponse,
} from '../../../shared/gen/slipway/provisioner/v1/secrets.ts';
import {
  labelOf,
  maxStoredSecretBytes,
  secretNamePattern,
  secretNameRule,
} from '../../../shared/model/secret-name.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { withSecrets } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { peek } from '../../files/streams.ts';
import { identityOf } from '../../options/node-values.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { lfsDigestOf } from '../../site/git/lfs.ts';
import type { Terminal } from '../../terminal.ts';
import { deletionLines, findEffect, type SecretChange, settingLines, updateCommand } from './effect.ts';
import { listSecrets } from './list.ts';

interface Options extends ConnectionOptions {
  readonly node?: string;
  readonly json?: true;
}

interface SetOptions extends Options {
  readonly file?: string;
}

interface DeleteOptions extends Options {
  readonly all?: true;
  readonly force?: true;
}

/** The commands plan the fleet after the change. */
const timeout = '1m';

function jsonHelp(keys: string): string {
  return `
The JSON has ${keys}.
Unless the plan fails, "outdated" and "blocked" name the affected nodes.`;
}

export function defineSecret(secret: Command, terminal: Terminal): void {
  const set = secret
    .command('set')
    .description('Store a secret, or replace its value')
    .argument('<NAME>', 'the name under which the profiles list it')
    .allowExcessArguments()
    .option('--node <ID>', 'give this value only to this node')
    .option('--file <FILE>', 'read the value from this file instead of standard input')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nNo command shows the value again, and no node is updated until you run "slipway update --secret NAME".',
    )
    .addHelpText('after', jsonHelp('"replaced", "profiles", "warnings" and "updateCommand"'));
  addConnectionOptions(set, 'provisioner', timeout).action((name: string, options: SetOptions) => {
    if (set.args.length > 1)
      throw new UsageError(
        'the value cannot be an argument, which other users can see; send it to standard input, or pass --file',
      );
    return setSecret(name, options, terminal);
  });

  const list = secret
    .command('list')
    .description('List the secrets, without their values')
    .argument('[NAME]', 'list the nodes that have their own value of this secret')
    .option('--json', 'print JSON');
  addConnectionOptions(list, 'provisioner').action((name: string | undefined, options: Options) =>
    listSecrets(name === undefined ? '' : checkedName(name), options, terminal),
  );

  const remove = secret
    .command('delete')
    .description('Delete a stored secret; nodes keep their files')
    .argument('<NAME>', "the secret's name")
    .option('--node <ID>', 'delete only the value of this node')
    .addOption(new Option('--all', 'delete the values of all nodes').conflicts('node'))
    .option('--force', 'delete it even if it is in use')
    .option('--json', 'print JSON')
    .addHelpText('after', jsonHelp('"deleted" and "profiles"'));
  addConnectionOptions(remove, 'provisioner', timeout).action((name: string, options: DeleteOptions) =>
    deleteSecret(name, options, terminal),
  );
}

async function setSecret(name: string, options: SetOptions, terminal: Terminal): Promise<void> {
  const target = targetOf(name, options);
  const value = await readValue(options.file, terminal);
  await withSecrets(options, terminal, async (connection) => {
    const response = await connection
      .call(connection.client.setSecret, { ...target, value })
      .catch(warnIfUnanswered);
    for (const warning of response.warnings) terminal.err(`warning: ${printable(warning)}\n`);
    if (!options.json) terminal.out(`${response.replaced ? 'Replaced' : 'Stored'} ${labelOf(target)}.\n`);
    const change: SecretChange = { ...target, profiles: response.profiles };
    const effect = await findEffect(connection, change, terminal);
    const command = updateCommand(change, options);
    terminal.out(
      options.json
        ? jsonDocument({ ...SetSecretResponse.create(response), ...effect, updateCommand: command })
        : settingLines(change, effect, command).join(''),
    );
  });
}

async function deleteSecret(name: string, options: DeleteOptions, terminal: Terminal): Promise<void> {
  const target = targetOf(name, options);
  const request = { ...target, all: options.all === true, force: options.force === true };
  await withSecrets(options, terminal, async (connection) => {
    const response = await connection.call(connection.client.deleteSecret, request).catch(warnIfUnanswered);
    const values = options.all ? ` (${count(response.deleted, 'value')})` : '';
    if (!options.json) terminal.out(`Deleted ${labelOf(target)}${values}.\n`);
    const change: SecretChange = { ...target, profiles: response.profiles };
    const effect = await findEffect(connection, change, terminal);
    terminal.out(
      options.json
        ? jsonDocument({ ...DeleteSecretResponse.create(response), ...effect })
        : deletionLines(effect, updateCommand(change, options)).join(''),
    );
  });
}

function targetOf(name: string, { node }: Options): Pick<SecretChange, 'name' | 'node'> {
  return { name: checkedName(name), node: node === undefined ? undefined : identityOf(node) };
}

/** The error does not quote the text, which may be NAME=VALUE. */
function checkedName(text: string): string {
  if (secretNamePattern.test(text)) return text;
  throw new UsageError(`the secret's name is invalid: expected ${secretNameRule}`);
}

function warnIfUnanswered(error: unknown): never {
  if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable) throw error;
  const advice = 'If the site received the request, "slipway secret list" shows the change.';
  throw new CommandError(`${error.message}\n${advice}`, { exitCode: error.exitCode });
}

const prompt = 'Type or paste the value, which is not shown. Then press Enter and Ctrl-D.\n';

/** @param file undefined or "-" for standard input @throws UsageError */
async function readValue(file: string | undefined, terminal: Terminal): Promise<Buffer> {
  const value = await readBytes(file === '-' ? undefined : file, terminal).catch((cause: unknown) => {
    throw new UsageError(`cannot read the value: ${printable(messageOf(cause))}`, { cause });
  });
  if (lfsDigestOf(value) !== undefined)
    throw new UsageError('the value is a Git LFS pointer instead of its content; run "git lfs pull"');
  if (value.length <= maxStoredSecretBytes) return value;
  throw new UsageError(
    `the value is larger than the limit of ${maxStoredSecretBytes / 1_024} KiB; a file in secrets_dir can have 1 MiB`,
  );
}

/** Stops just beyond the limit, because the input may never end. */
async function readBytes(file: string | undefined, terminal: Terminal): Promise<Buffer> {
  if (file === undefined && terminal.askHidden) return Buffer.from(await terminal.askHidden(prompt));
  const source = file === undefined ? terminal.openInput() : createReadStream(expandHome(file, terminal.env));
  return (await peek(source, maxStoredSecretBytes + 1)).start;
}
