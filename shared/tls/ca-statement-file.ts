// Watches the `ca_statements` file, and selects the statements that are safe to send.

import type { Clock } from '../async/clock.ts';
import { ConfigError } from '../config-error.ts';
import { messageOf } from '../errors.ts';
import { WatchedFiles } from '../files/watched-files.ts';
import type { Logger } from '../telemetry/logger.ts';
import { type CaStatement, keysOf, parseStatements } from '../trust/ca-statement.ts';
import { parseCertificates } from './certificate-chain.ts';
import type { TlsMaterial } from './tls-material.ts';

export type StatementFile = WatchedFiles<readonly CaStatement[]>;

/** How the reloads of CA files are logged. */
export const caLogNames = { noun: 'CA', reloaded: 'ca_reloaded', failed: 'ca_reload_failed' } as const;

/** @throws ConfigError */
export async function openStatementFile(
  path: string | undefined,
  options: { readonly clock: Clock; readonly log: Logger },
): Promise<StatementFile | undefined> {
  if (path === undefined) return undefined;
  const setting = 'ca_statements';
  const parse = ([text = '']: readonly string[]) => parseStatements(text);
  const opening = WatchedFiles.open({ ...options, setting, paths: [path], parse, logAs: caLogNames });
  return await opening.catch((cause: unknown) => {
    const problem = { path: setting, message: messageOf(cause) };
    throw new ConfigError('the CA statements', [problem], { cause });
  });
}

/**
 * Returns the statements up to the last one that leaves the services reachable. It must list a CA of this service's
 * certificate, and must not drop a CA that is still in tls.ca, which another service may be using.
 */
export function safeStatements(
  statements: readonly CaStatement[],
  tls: Pick<TlsMaterial, 'chainToRootPem' | 'caPem'>,
): readonly CaStatement[] {
  const own = keysOf(parseCertificates(tls.chainToRootPem));
  const inUse = keysOf(parseCertificates(tls.caPem));
  const last = statements.findLastIndex(({ cas }, index) => {
    const listed = keysOf(cas);
    const earlier = keysOf(statements.slice(0, index).flatMap((each) => each.cas));
    const dropsUsedCa = earlier.some((key) => inUse.includes(key) && !listed.includes(key));
    return own.some((key) => listed.includes(key)) && !dropsUsedCa;
  });
  return statements.slice(0, last + 1);
}
