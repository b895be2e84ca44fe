// Defines and resolves the connection options: context, address, TLS files and timeout.

import { Command, Option } from 'commander';
import type { ContextRestore } from '../../client/contexts.ts';
import {
  addressVariable,
  defaultAddress,
  type GivenSettings,
  type Peer,
  resolveSettings,
  type Settings,
} from '../../client/settings.ts';
import { durationMs } from '../../shared/config/durations.ts';
import { joinWords } from '../../shared/process/shell-words.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { connectionHeading, usualTimeout } from '../help/format.ts';
import { parseTimeout } from '../options/parsers.ts';
import type { Terminal } from '../terminal.ts';

export type { Peer };

/** The options as parsed by Commander. */
export interface ConnectionOptions extends GivenSettings {
  /** Milliseconds. */
  readonly timeout: number;
  /** Limits the changes to a restored site, as its context does. */
  readonly restore?: ContextRestore | undefined;
  /** False if errors must not advise the address flag or --timeout. */
  readonly hasFlags?: boolean | undefined;
}

/** The resolved connection settings for one service. */
export interface Target extends Settings, Pick<ConnectionOptions, 'hasFlags'> {
  readonly timeoutMs: number;
}

const addressHelp: Readonly<Record<Peer, string>> = {
  provisioner: "address of the provisioner, or of a cluster's members separated by commas",
  discovery: 'address of discovery',
};

/** @param timeout the default of `--timeout` */
export function addConnectionOptions(command: Command, peer: Peer, timeout: string = usualTimeout): Command {
  return command
    .optionsGroup(connectionHeading)
    .option('--context <NAME>', 'saved settings to use (default: SLIPWAY_CONTEXT, or the current context)')
    .option(
      `--${peer} <HOST:PORT>`,
      `${addressHelp[peer]} (default: ${addressVariable[peer]}, the context, or ${defaultAddress[peer]})`,
    )
    .option('--tls-cert <FILE>', 'client certificate, PEM (SLIPWAY_TLS_CERT)')
    .option('--tls-key <FILE>', 'client key, PEM (SLIPWAY_TLS_KEY)')
    .option('--tls-ca <FILE>', 'CA certificate of the site, PEM (SLIPWAY_TLS_CA)')
    .option('--insecure', 'connect without TLS (SLIPWAY_TLS_MODE=insecure)')
    .addOption(
      new Option('--timeout <DURATION>', 'timeout for each request')
        .argParser(parseTimeout)
        .default(durationMs(timeout), timeout),
    )
    .optionsGroup('Options:');
}

/** Returns the connection flags of both services, with discovery's address after the provisioner's. */
export function connectionOptions(): Option[] {
  const { options: discoveryOptions } = addConnectionOptions(new Command(), 'discovery');
  const discoveryAddress = discoveryOptions.filter(({ long }) => long === '--discovery');
  return addConnectionOptions(new Command(), 'provisioner').options.flatMap((option) =>
    option.long === '--provisioner' ? [option, ...discoveryAddress] : [option],
  );
}

/** @throws SettingsError naming the option, variable or context that is invalid or missing */
export function resolveTarget(
  peer: Peer,
  options: ConnectionOptions,
  { env, err }: Pick<Terminal, 'env' | 'err'>,
): Target {
  const warn = (message: string) => err(`warning: ${printable(message)}\n`);
  return {
    ...resolveSettings(peer, { given: options, env, nameOf: flagOf, warn }),
    ...(options.restore && { restore: options.restore }),
    timeoutMs: options.timeout,
    hasFlags: options.hasFlags,
  };
}

/** Converts `tlsCert` to `--tls-cert`. */
export function flagOf(option: string): string {
  return `--${option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** Returns the words that connect another command to the same provisioner. */
export function connectionWords(options: ConnectionOptions): string[] {
  const flag = (name: string, value: string | undefined) => (value === undefined ? [] : [`--${name}`, value]);
  return [
    ...flag('context', options.context),
    ...flag('provisioner', options.provisioner),
    ...flag('tls-cert', options.tlsCert),
    ...flag('tls-key', options.tlsKey),
    ...flag('tls-ca', options.tlsCa),
    ...(options.insecure ? ['--insecure'] : []),
  ];
}

/** Returns a `slipway` command line with these words, which is not escaped for a terminal. */
export type CommandOf = (...words: string[]) => string;

/** Makes command lines that connect to the same provisioner. */
export function commandsFor(options: ConnectionOptions): CommandOf {
  return (...words) => joinWords(['slipway', ...words, ...connectionWords(options)]);
}
