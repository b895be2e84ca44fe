// Decides how a database connection is encrypted and verified. See "TLS" in docs/guides/run-a-cluster.md.

import type { ConnectionOptions } from 'node:tls';
import { parseIp } from '../../../../../shared/net/addresses.ts';
import { readTlsFiles, withStandardFiles } from './tls-files.ts';
import { parametersOf, type Server, type UrlParameters } from './url.ts';

export const tlsModes = [
  'disable',
  'allow',
  'prefer',
  'no-verify',
  'require',
  'verify-ca',
  'verify-full',
] as const;
export type TlsMode = (typeof tlsModes)[number];

/** Returns the driver's `ssl` option, which is false for plain text. Throws if a file is unreadable. */
export type TlsAttempt = () => ConnectionOptions | false;

/** The mode for each value of the `ssl` parameter. */
export const sslValues = new Map<string | undefined, TlsMode>([
  ['true', 'require'],
  ['1', 'require'],
  ['false', 'disable'],
  ['0', 'disable'],
  ['no-verify', 'no-verify'],
]);

/** Returns the mode that the URL or the environment selects, if any. The environment cannot weaken the URL's. */
export function selectedTlsMode(url: string, env: NodeJS.ProcessEnv): TlsMode | undefined {
  const { sslmode, sslrootcert, sslcert, sslkey, ssl, uselibpqcompat } = parametersOf(url);
  const all = parametersOf(url, env);
  const known = tlsModes.find((mode) => mode === all.sslmode);
  if (sslmode === undefined) {
    if (sslrootcert || sslcert || sslkey) return 'require';
    const mode = sslValues.get(ssl) ?? (all.sslnegotiation === 'direct' ? 'require' : known);
    return mode ?? (all.sslrootcert === 'system' ? 'require' : undefined);
  }
  if (uselibpqcompat === 'true' && sslmode === 'require') return sslrootcert ? 'verify-ca' : 'no-verify';
  if (uselibpqcompat === 'true' && sslmode === 'prefer') return 'no-verify';
  if (sslrootcert && (known === 'allow' || known === 'prefer')) return 'require';
  return known ?? 'require';
}

/** Returns the mode for one of the URL's servers. By default, a server on another host is verified. */
export function tlsModeOf({ host }: Server, url: string, env: NodeJS.ProcessEnv): TlsMode {
  if (host.startsWith('/')) return 'disable';
  // Any other name counts as another host, because a forged DNS reply could lead anywhere.
  const isLoopback = host.toLowerCase() === 'localhost' || parseIp(host)?.range() === 'loopback';
  return selectedTlsMode(url, env) ?? (isLoopback ? 'prefer' : 'verify-full');
}

/** Returns the ways to connect to a server, in order. */
export function tlsAttempts(server: Server, url: string, env: NodeJS.ProcessEnv): TlsAttempt[] {
  const mode = tlsModeOf(server, url, env);
  const plain = () => false as const;
  if (mode === 'disable') return [plain];
  const own = parametersOf(url);
  const all = withStandardFiles(parametersOf(url, env), env);
  // Files that the URL does not name may be meant for another database, such as a helper's.
  const hasOthers =
    all.sslrootcert !== own.sslrootcert || all.sslcert !== own.sslcert || all.sslkey !== own.sslkey;
  const encrypted = (hasOthers ? [all, own] : [own]).map(
    (parameters) => () => tlsOptions(mode, parameters, env),
  );
  return mode === 'prefer' || mode === 'allow' ? [...encrypted, plain] : encrypted;
}

function tlsOptions(mode: TlsMode, parameters: UrlParameters, env: NodeJS.ProcessEnv): ConnectionOptions {
  const { sslrootcert = 'system', sslpassword: passphrase } = parameters;
  const options = { ...readTlsFiles(parameters, env), ...(passphrase && { passphrase }) };
  if (['allow', 'prefer', 'no-verify'].includes(mode)) return { ...options, rejectUnauthorized: false };
  // Anyone can get a certificate from a public CA, so only a private CA makes the name check optional.
  if (mode === 'verify-ca' && sslrootcert !== 'system')
    return { ...options, checkServerIdentity: () => undefined };
  return options;
}

/** Returns both remedies if a connection failed because the server could not be verified. */
export function verificationAdvice(failure: {
  code?: string | undefined;
  message: string;
}): string | undefined {
  const { code = '', message } = failure;
  const skip = 'skip verification with sslmode=no-verify';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return `give cluster.url a host name that is in the certificate, or ${skip}`;
  if (/CERT|^UNABLE_TO_|^INVALID_/.test(code))
    return `the server needs a valid certificate from a trusted CA: set sslrootcert in cluster.url to the file of its CA, or ${skip}`;
  // The driver gives this error no code.
  if (message.includes('not support SSL'))
    return 'enable TLS on the server, or accept plain text with sslmode=disable in cluster.url';
  return undefined;
}
