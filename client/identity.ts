// Loads the client certificate and the CA that verifies services. Renewed files are picked up automatically.
//
// If the files do not match or cannot be read, the client warns and keeps the previous ones. If the service rejects a
// certificate that the files no longer hold, the call waits briefly for usable files, and is repeated with them.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { systemClock } from '../shared/async/clock.ts';
import { ConfigError } from '../shared/config-error.ts';
import { serviceCredentials } from '../shared/grpc/client/service-credentials.ts';
import { TlsFiles, type TlsPaths } from '../shared/tls/tls-files.ts';
import type { Peer, SettingsSources } from './settings.ts';
import { SettingsError } from './settings-error.ts';

export interface Identity {
  readonly credentials: ChannelCredentials;
  /** Calls the listener whenever changed files have been loaded. */
  onChange(listener: () => void): void;
  /** Loads changed files now. If they are unusable, waits a few seconds for them, or until the signal is aborted. */
  reload(signal: AbortSignal): Promise<void>;
  /** Stops watching the files. */
  close(): void;
}

/** Files that are replaced one by one do not match for a moment. */
const replacement = { maxWaitMs: 3_000, pollMs: 100 };

/** By log event. */
const expiryVerbs: Readonly<Record<string, string>> = {
  tls_certificate_expiring: 'expires',
  tls_certificate_expired: 'expired',
};

const optionOf = { cert: 'tlsCert', key: 'tlsKey', ca: 'tlsCa' } as const;

/** @throws SettingsError naming each option whose file cannot be used */
export async function openIdentity(
  paths: TlsPaths,
  peer: Peer,
  messages: Pick<SettingsSources, 'nameOf' | 'warn'>,
): Promise<Identity> {
  const warn = (...args: readonly unknown[]) => messages.warn(describeLogLine(args));
  try {
    const log = { warn, error: warn, info: () => {} };
    const files = await TlsFiles.open(paths, { clock: systemClock, log, usages: ['clientAuth'] });
    return {
      credentials: serviceCredentials(files, peer),
      onChange: (listener) => void files.onChange(listener),
      reload: (signal) => reload(files, signal),
      close: () => files.close(),
    };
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

/** Returns the text of a log call. A service's log has the file and the date as fields, which a warning must spell out. */
function describeLogLine(args: readonly unknown[]): string {
  const { event, certificate, subject, expires } = (args[0] ?? {}) as Readonly<
    Record<string, string | undefined>
  >;
  const verb = expiryVerbs[event ?? ''];
  if (verb === undefined) return args.filter((arg) => typeof arg === 'string').join(' ');
  return `the TLS certificate ${certificate} ${verb} at ${expires}; ${renewalAdvice(subject ?? '')}`;
}

/** The command names the holder only if the name is safe to paste: it needs no quotes, and cannot pass for a flag. */
function renewalAdvice(subject: string): string {
  const name = /^CN=(\w[\w.-]*)$/m.exec(subject)?.[1] ?? 'NAME';
  return `get a new access file from "slipway operator add ${name}" on the site's host, and load it with "slipway context import FILE". The site's own certificates need "slipway certs renew"`;
}

async function reload(files: TlsFiles, signal: AbortSignal): Promise<void> {
  const deadline = performance.now() + replacement.maxWaitMs;
  await files.refresh();
  while (!files.isUpToDate && !signal.aborted && performance.now() < deadline) {
    await sleep(replacement.pollMs);
    await files.refresh();
  }
}
