// Creates CAs and CA statements for tests.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { pinOf } from '../../shared/trust/ca-pin.ts';
import { type CaStatement, signStatement } from '../../shared/trust/ca-statement.ts';
import { makeAuthority, type TestCertificateOptions } from './certificates.ts';

export type TestCa = Awaited<ReturnType<typeof newCa>>;

export async function newCa(name: string, options: TestCertificateOptions = {}) {
  const made = await makeAuthority({ name, ...options });
  const certificate = new X509Certificate(made.certificatePem);
  const pin = pinOf(certificate);
  return { ...made, certificate, pin, key: pin.caKeySha256, pem: String(certificate) };
}

export function statement(number: number, signer: TestCa, ...cas: TestCa[]): CaStatement {
  const content = { number, cas: cas.map(({ certificate }) => certificate) };
  return signStatement(content, signer.certificate, createPrivateKey(signer.keyPem));
}
