// Summarises the site CAs that a service has loaded, for the checks of a rotation.

import { type CaStatement, keysOf } from '../trust/ca-statement.ts';
import { parseCertificates } from './certificate-chain.ts';
import type { TlsMaterial } from './tls-material.ts';

/** Each CA is the hex SHA-256 of its SPKI. */
export interface SiteCas {
  /** The CAs in the chain of tls.cert, which all of a service's listeners and clients present. */
  readonly issuers: string[];
  readonly trusted: string[];
  /** The number of the last CA statement, or 0. Undefined without the setting ca_statements. */
  readonly caStatement?: number | undefined;
}

/** The lists are empty without TLS. */
export function summariseSiteCas(
  tls: Pick<TlsMaterial, 'chainToRootPem' | 'caPem'> | undefined,
  statements: readonly CaStatement[] | undefined,
): SiteCas {
  const lastNumber = statements?.at(-1)?.number ?? 0;
  return {
    issuers: keysOf(parseCertificates(tls?.chainToRootPem ?? '').slice(1)),
    trusted: keysOf(parseCertificates(tls?.caPem ?? '')),
    caStatement: statements === undefined ? undefined : lastNumber,
  };
}
