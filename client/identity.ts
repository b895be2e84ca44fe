// Loads the client certificate and the CA that verifies services. Renewed files are picked up automatically.

import type { ChannelCredentials } from '@grpc/grpc-js';
import { systemClock } from '../shared/async/clock.js';
import { ConfigError } from '../shared/config-error.js';
import { serviceCredentials } from '../shared/grpc/client/service-credentials.js';
import { TlsFiles, type TlsPaths } from '../shared/tls/tls-files.js';
import type { Peer, SettingsSources } from './settings.js';
import { SettingsError } from './settings-error.js';

export interface Identity {
  readonly credentials: ChannelCredentials;
  /** Stops watching the files. */
  close(): void;
}

const optionOf = { cert: 'tlsCert', key: 'tlsKey', ca: 'tlsCa' } as const;

/** @throws SettingsError naming each option whose file cannot be used */
export async function openIdentity(
  paths: TlsPaths,
  peer: Peer,
  messages: Pick<SettingsSources, 'nameOf' | 'warn'>,
): Promise<Identity> {
  const warn = (...args: readonly unknown[]) =>
    messages.warn(args.filter((arg) => typeof arg === 'string').join(' '));
  try {
    const log = { warn, error: warn, info: () => {} };
    const files = await TlsFiles.open(paths, { clock: systemClock, log, usages: ['clientAuth'] });
    return { credentials: serviceCredentials(files, peer), close: () => files.close() };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const problems = error.problems
      .map(({ path, message }) => `${path}: ${message}`)
      .join('; ')
      .replace(/(?<![\w./-])tls\.(cert|key|ca)\b/g, (_, file: keyof TlsPaths) =>
        messages.nameOf(optionOf[file]),
      );
    throw new SettingsError(problems, { cause: error });
  }
}
