// Loads the CLI's client certificate and the CA that verifies services.

import type { ChannelCredentials } from '@grpc/grpc-js';
import { systemClock } from '../../shared/async/clock.js';
import { ConfigError } from '../../shared/config-error.js';
import { serviceCredentials } from '../../shared/grpc/client/service-credentials.js';
import { printable } from '../../shared/telemetry/printable.js';
import { TlsFiles, type TlsFilesOptions, type TlsPaths } from '../../shared/tls/tls-files.js';
import { UsageError } from '../command-error.js';
import type { Terminal } from '../terminal.js';
import type { Peer } from './options.js';

export interface Identity {
  readonly credentials: ChannelCredentials;
  /** Stops watching the files. */
  close(): void;
}

/** @throws UsageError naming each option whose file cannot be used */
export async function openIdentity(
  paths: TlsPaths,
  peer: Peer,
  terminal: Pick<Terminal, 'err'>,
): Promise<Identity> {
  const files = await openFiles(paths, terminal);
  return { credentials: serviceCredentials(files, peer), close: () => files.close() };
}

async function openFiles(paths: TlsPaths, terminal: Pick<Terminal, 'err'>): Promise<TlsFiles> {
  const log = warningsTo(terminal);
  try {
    return await TlsFiles.open(paths, { clock: systemClock, log, usages: ['clientAuth'] });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const problems = error.problems.map(
      ({ path, message }) => `${path.replace('tls.', '--tls-')}: ${message.replaceAll('tls.', '--tls-')}`,
    );
    throw new UsageError(problems.join('; '), { cause: error });
  }
}

/** Prints warnings and errors about the TLS files, and drops info messages such as reloads. */
function warningsTo(terminal: Pick<Terminal, 'err'>): TlsFilesOptions['log'] {
  const warn = (...args: readonly unknown[]) => {
    const message = args.filter((arg) => typeof arg === 'string').join(' ');
    terminal.err(`slipway: ${printable(message)}\n`);
  };
  return { warn, error: warn, info: () => {} };
}
