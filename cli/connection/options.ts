// Defines and resolves the connection options: address, TLS files and timeout. Flags override environment
// variables.

import { type Command, Option } from 'commander';
import { durationMs } from '../../shared/config/durations.js';
import { expandHome } from '../../shared/files/home.js';
import { defaultPorts, tryNormaliseAddress } from '../../shared/net/typed-address.js';
import { UsageError } from '../command-error.js';
import type { Terminal } from '../terminal.js';
import { parseTimeout } from '../text/option-parsers.js';

export type Peer = 'provisioner' | 'discovery';

/** The options as parsed by Commander. */
export interface ConnectionOptions {
  readonly provisioner?: string;
  readonly discovery?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsCa?: string;
  readonly insecure?: true;
  /** Milliseconds. */
  readonly timeout: number;
}

/** The resolved connection settings for one service. */
export interface Target {
  readonly peer: Peer;
  /** host:port. */
  readonly address: string;
  /** File paths, or undefined for plaintext. */
  readonly tls: { readonly cert: string; readonly key: string; readonly ca: string } | undefined;
  readonly timeoutMs: number;
}

/** Used if neither the flag nor the environment variable is set. */
export const defaultAddress: Readonly<Record<Peer, string>> = {
  provisioner: '127.0.0.1:7420',
  discovery: '127.0.0.1:7412',
};

export const addressVariable: Readonly<Record<Peer, string>> = {
  provisioner: 'SLIPWAY_PROVISIONER',
  discovery: 'SLIPWAY_DISCOVERY',
};

/** @param timeout the default of `--timeout` */
export function addConnectionOptions(command: Command, peer: Peer, timeout = '10s'): Command {
  return command
    .optionsGroup('Connection:')
    .option(
      `--${peer} <HOST:PORT>`,
      `address of the service (default: ${addressVariable[peer]}, or ${defaultAddress[peer]})`,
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

/** @throws UsageError naming the option or variable that is invalid or missing */
export function resolveTarget(
  peer: Peer,
  options: ConnectionOptions,
  { env }: Pick<Terminal, 'env'>,
): Target {
  return {
    peer,
    address: addressOf(peer, options[peer], env[addressVariable[peer]]),
    tls: tlsOf(options, env),
    timeoutMs: options.timeout,
  };
}

function addressOf(peer: Peer, option: string | undefined, fromEnv: string | undefined): string {
  const address = option ?? (fromEnv?.trim() || defaultAddress[peer]);
  const source = option === undefined ? addressVariable[peer] : `--${peer}`;
  if (address.includes(',')) {
    throw new UsageError(`${source} lists several addresses: choose one with --${peer} HOST:PORT`);
  }
  const normalised = tryNormaliseAddress(address, defaultPorts[peer]);
  if (typeof normalised === 'string') return normalised;
  throw new UsageError(`${source}: ${normalised.message}`, { cause: normalised });
}

function tlsOf(options: ConnectionOptions, env: Terminal['env']): Target['tls'] {
  if (options.insecure === true) return undefined;
  const hasFlags = [options.tlsCert, options.tlsKey, options.tlsCa].some((path) => path !== undefined);
  if (!hasFlags && env.SLIPWAY_TLS_MODE === 'insecure') return undefined;
  const paths = {
    cert: expandHome(options.tlsCert ?? env.SLIPWAY_TLS_CERT ?? '', env),
    key: expandHome(options.tlsKey ?? env.SLIPWAY_TLS_KEY ?? '', env),
    ca: expandHome(options.tlsCa ?? env.SLIPWAY_TLS_CA ?? '', env),
  };
  const missing = Object.entries(paths).flatMap(([name, path]) => (path === '' ? [`--tls-${name}`] : []));
  if (missing.length === 0) return paths;
  throw new UsageError(
    missing.length === 3
      ? 'a client certificate is required: pass --tls-cert, --tls-key and --tls-ca (or SLIPWAY_TLS_CERT, SLIPWAY_TLS_KEY ' +
          'and SLIPWAY_TLS_CA), or --insecure if the services run without TLS'
      : `${missing.join(' and ')} must also be set (or ${missing.map(variableOf).join(' and ')})`,
  );
}

function variableOf(option: string): string {
  return `SLIPWAY_${option.slice(2).toUpperCase().replaceAll('-', '_')}`;
}
