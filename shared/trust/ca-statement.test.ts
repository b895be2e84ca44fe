import { createPrivateKey, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { newCa, statement } from '../../test/support/ca-statements.ts';
import { makeCertificate } from '../../test/support/certificates.ts';
import { formatStatements, isSignedBy, parseStatements, signStatement } from './ca-statement.ts';

const [a, b, c] = await Promise.all([newCa('a'), newCa('b', { key: 'RSA' }), newCa('c', { key: 'ED25519' })]);
const [add, drop] = [statement(1, a, a, b), statement(2, b, b)];

test('reads back a chain that ECDSA, RSA and Ed25519 keys have signed', () => {
  const text = formatStatements([add, drop, statement(5, b, b, c), statement(6, c, c)]);
  expect(formatStatements(parseStatements(text.replaceAll('\n', '\r\n')))).toBe(text);
});

test("a CA's leaf certificate cannot sign, even if it is listed as trusted", async () => {
  const issued = await makeCertificate({ issuer: a, uris: ['slipway:role:provisioner'] });
  const [leaf, key] = [new X509Certificate(issued.certificatePem), createPrivateKey(issued.keyPem)];
  const content = { number: 1, cas: [b.certificate] };
  expect(isSignedBy(signStatement(content, leaf, key), [a.certificate, leaf])).toBe(false);
  expect(isSignedBy(signStatement(content, a.certificate, key), [a.certificate])).toBe(false);
  expect(() => parseStatements(formatStatements([{ ...add, cas: [a.certificate, leaf] }]))).toThrow(
    'not a CA',
  );
});

test.each([
  ['a changed number', [{ ...add, number: 7 }], 'no valid signature'],
  ['a changed list', [{ ...add, cas: [a.certificate, c.certificate] }], 'no valid signature'],
  ['a damaged signature', [{ ...add, signature: Buffer.of(1) }], 'no valid signature'],
  ['reordered statements', [drop, add], 'must increase'],
  ['a repeated statement', [add, add], 'must increase'],
  ['the signature of a dropped CA', [add, drop, statement(3, a, a, b)], 'no valid signature'],
  ['an empty list', [statement(1, a)], 'statements.0.cas'],
  ['nine certificates', [statement(1, a, ...Array(9).fill(a))], 'at most 8'],
])('rejects %s', (_name, statements, message) => {
  expect(() => parseStatements(formatStatements(statements))).toThrow(message);
});

test('rejects other text without quoting it', () => {
  expect(() => parseStatements(a.keyPem)).toThrow(/: the text is not JSON$/);
  expect(() => parseStatements(' '.repeat(2 ** 20 + 1))).toThrow('1 MiB');
});
