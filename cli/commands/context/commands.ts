// The `slipway context` commands, which manage named connection settings.

import { accessSync, constants, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { type Context, Contexts } from '../../../client/contexts.ts';
import {
  addressVariable,
  defaultAddress,
  type GivenSettings,
  parseAddresses,
} from '../../../client/settings.ts';
import { SettingsError } from '../../../client/settings-error.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { UsageError } from '../../command-error.ts';
import { removeContext, saveContext, useContext } from '../../connection/context-store.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { table } from '../../presentation/text/table.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

const help = `
A context holds the addresses of a site and the paths of your certificate files. Contexts are saved in
$XDG_CONFIG_HOME/slipway, or ~/.config/slipway. Flags and SLIPWAY_ variables override them.`;

export function defineContext(command: Command, terminal: Terminal): void {
  command.addHelpText('after', help);
  command
    .command('add <NAME>')
    .description('Save connection settings under a name, and select them if no context is selected')
    .option(
      '--provisioner <HOST:PORT>',
      'address of the provisioner, or of several cluster members, separated by commas',
      defaultAddress.provisioner,
    )
    .option('--discovery <HOST:PORT>', "address of discovery (default: the provisioner's host, port 7412)")
    .option('--tls-cert <FILE>', 'client certificate, PEM')
    .option('--tls-key <FILE>', 'client key, PEM')
    .option('--tls-ca <FILE>', 'CA certificate of the site, PEM')
    .addOption(new Option('--insecure', 'connect without TLS').conflicts(['tlsCert', 'tlsKey', 'tlsCa']))
    .option('--force', 'replace an existing context')
    .action(async (name: string, options: GivenSettings & { provisioner: string; force?: true }) => {
      const context = contextOf(options, terminal);
      const isCurrent = await saveContext(Contexts.required(terminal.env), name, context, !!options.force);
      reportSaved(name, isCurrent, terminal);
    });
  command
    .command('import <FILE>')
    .description('Save a file from "slipway operator add" as a context ("-" for standard input)')
    .option('--name <NAME>', "the context's name (default: the operator's, or else OPERATOR-SITE)")
    .option('--force', 'replace a context that has another address or holder')
    .action(async (file: string, options: { name?: string; force?: true }) => {
      // The certificate code would slow down the other commands.
      const { importAccessFile } = await import('../../connection/access-file.ts');
      const { name, isCurrent } = await importAccessFile(file, options, terminal);
      reportSaved(name, isCurrent, terminal);
    });
  command
    .command('use <CONTEXT>')
    .description('Select the context that commands use by default')
    .action(async (name: string) => {
      const contexts = Contexts.required(terminal.env);
      contexts.read(name);
      await useContext(contexts, name);
      terminal.out(`The current context is ${name}.\n`);
      warnAboutVariables(terminal);
    });
  command
    .command('list')
    .description('List the contexts')
    .option('--json', 'print "contexts", each with "name", "current", and the keys of its file or "error"')
    .action(({ json }: { json?: true }) => list(json === true, terminal));
  command
    .command('remove <CONTEXT>')
    .description('Remove a context, but not its certificate files; removing the current one selects no other')
    .action(async (name: string) => {
      await removeContext(Contexts.required(terminal.env), name);
      terminal.out(`Removed context ${name}.\n`);
    });
}

function reportSaved(name: string, isCurrent: boolean, terminal: Terminal): void {
  const next = isCurrent ? 'It is the current context.' : `To select it, run: slipway context use ${name}`;
  terminal.out(`Saved context ${name}. ${next}\n`);
  if (isCurrent) warnAboutVariables(terminal);
}

function contextOf(options: GivenSettings & { provisioner: string }, { env }: Terminal): Context {
  const provisioners = parseAddresses('provisioner', options.provisioner, '--provisioner');
  const discovery = options.discovery ?? provisioners[0]?.replace(/:\d+$/, '') ?? '';
  const addresses = {
    provisioner: provisioners.join(','),
    discovery: parseAddresses('discovery', discovery, '--discovery').join(),
  };
  if (options.insecure === true) return { ...addresses, insecure: true };
  const file = (flag: string, typed: string | undefined) => {
    if (!typed) {
      throw new UsageError(
        `${flag} is missing: a context needs --tls-cert, --tls-key and --tls-ca, or --insecure`,
      );
    }
    const path = resolve(expandHome(typed, env));
    try {
      accessSync(path, constants.R_OK);
    } catch (error) {
      throw new UsageError(`${flag}: ${(error as Error).message}`, { cause: error });
    }
    if (!statSync(path).isFile()) throw new UsageError(`${flag}: ${path} is not a regular file`);
    return path;
  };
  return {
    ...addresses,
    tls_cert: file('--tls-cert', options.tlsCert),
    tls_key: file('--tls-key', options.tlsKey),
    tls_ca: file('--tls-ca', options.tlsCa),
  };
}

function list(json: boolean, terminal: Terminal): void {
  const contexts = Contexts.required(terminal.env);
  const current = terminal.env.SLIPWAY_CONTEXT?.trim() || contexts.currentName();
  const entries = contexts
    .names()
    .map((name) => ({ name, current: name === current, ...tryRead(contexts, name) }));
  if (json) terminal.out(jsonDocument({ contexts: entries }));
  else if (entries.length === 0) terminal.err('no contexts; create one with "slipway context add"\n');
  else {
    const columns = [
      ...['CURRENT', 'NAME', 'PROVISIONER'].map((title) => ({ title, noTruncate: true as const })),
      ...['DISCOVERY', 'CERTIFICATE', 'ERROR'].map((title) => ({ title })),
    ];
    const rows = entries.map((entry) =>
      [
        entry.current ? '*' : '',
        entry.name,
        entry.provisioner,
        entry.discovery,
        entry.insecure ? 'none (insecure)' : entry.tls_cert,
        entry.error,
      ].map((cell) => printable(cell ?? '')),
    );
    terminal.out(`${table(columns, rows, viewOf(terminal)).join('\n')}\n`);
  }
}

/** One damaged file must not hide the other contexts. */
function tryRead(contexts: Contexts, name: string): Context & { readonly error?: string } {
  try {
    return contexts.read(name);
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error;
    return { error: error.message };
  }
}

function warnAboutVariables({ env, err }: Terminal): void {
  const tls = ['MODE', 'CERT', 'KEY', 'CA'].map((name) => `SLIPWAY_TLS_${name}`);
  const set = ['SLIPWAY_CONTEXT', ...Object.values(addressVariable), ...tls].filter((name) => env[name]);
  if (set.length > 0) err(`warning: the environment overrides this context; run: unset ${set.join(' ')}\n`);
}
