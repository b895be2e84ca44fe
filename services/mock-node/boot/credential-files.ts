// Reads the credential files that --jwt-file, --secret-file and --ca specify.

import { createHash, X509Certificate } from 'node:crypto';
import type { Clock } from '../../../shared/async/clock.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { readText, TokenFile } from './token-file.ts';

/**
 * Reads all credential files.
 *
 * @returns their contents, and a digest that changes with any of them
 * @throws StartError if a file is unreadable or invalid
 */
export function readCredentialFiles(
  paths: Readonly<Record<'tokenFile' | 'secretFile' | 'caFile', string | undefined>>,
  clock: Clock,
  log: Logger,
): ReturnType<typeof readNodeSecrets> & { readonly caPem: string | undefined; readonly digest: string } {
  const { tokenFile, secret } = readNodeSecrets(paths, clock, log);
  const caPem = paths.caFile === undefined ? undefined : readCa(paths.caFile);
  const contents = JSON.stringify([tokenFile?.current().text.reveal(), secret?.reveal(), caPem]);
  return { tokenFile, secret, caPem, digest: createHash('sha256').update(contents).digest('hex') };
}

/**
 * Reads the nodes' provisioning token and secret. Both are optional.
 *
 * @throws StartError if a file is unreadable or invalid
 */
export function readNodeSecrets(
  {
    tokenFile,
    secretFile,
  }: { readonly tokenFile: string | undefined; readonly secretFile: string | undefined },
  clock: Clock,
  log: Logger,
): { readonly tokenFile: TokenFile | undefined; readonly secret: Secret | undefined } {
  const secret = secretFile === undefined ? undefined : new Secret(readText('secret-file', secretFile));
  if (tokenFile === undefined) return { tokenFile: undefined, secret };
  const warn = (message: string) => log.warn({ event: 'token_file_invalid' }, message);
  const file = TokenFile.open(tokenFile, secret, warn, ({ expiresAt }) => {
    if (expiresAt === undefined || expiresAt * 1000 > clock.now()) return;
    log.warn(
      { event: 'token_expired', expired_at: new Date(expiresAt * 1000).toISOString() },
      'the provisioning token has expired',
    );
  });
  return { tokenFile: file, secret };
}

/**
 * Returns the CA certificate in PEM.
 *
 * @throws StartError if the file does not contain a certificate
 */
function readCa(file: string): string {
  const pem = readText('ca', file);
  try {
    new X509Certificate(pem);
  } catch {
    throw new StartError(`--ca ${file} does not contain a certificate; expected the CA certificate in PEM`);
  }
  return `${pem}\n`;
}
