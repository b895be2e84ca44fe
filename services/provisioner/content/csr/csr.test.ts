import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { type CsrOptions, faultIn, makeCsr, makeCsrDer, toPem } from '../../../../test/support/csr-maker.ts';
import { der, oid, sequence, set } from '../../../../test/support/der.ts';
import { type AcceptedCsr, checkCsr } from './csr.ts';
import { defaultDenyPatterns, parseDenyList } from './deny-list.ts';

const identity = 'n1.example.net';
const denyList = parseDenyList(defaultDenyPatterns);

function check(csr: string, name = identity): AcceptedCsr {
  return checkCsr(csr, name, denyList, ['*']);
}

function faultOf(options: CsrOptions | string, name?: string): string {
  return faultIn(() => check(typeof options === 'string' ? options : makeCsr(options), name));
}

describe('a request from a common tool', () => {
  const folder = new URL('./testdata/', import.meta.url);
  test.each(readdirSync(folder))('%s is accepted', (file) => {
    const text = readFileSync(new URL(file, folder), 'utf8');
    expect(() => check(text)).not.toThrow();
  });

  test('returns its key and DNS names', () => {
    const csr = makeCsr({ dns: [identity, 'Alt.example.net'] });
    expect(check(csr)).toEqual({
      key: 'EC P-256',
      publicKey: expect.objectContaining({ type: 'public', asymmetricKeyType: 'ec' }),
      publicKeyPem: expect.stringContaining('-----BEGIN PUBLIC KEY-----'),
      dnsNames: [identity, 'Alt.example.net'],
    });
  });

  test('returns the public key that is in the request', () => {
    const keys = generateKeyPairSync('ed25519');
    const csr = makeCsr({ keys, digest: null, signatureAlgorithm: sequence(oid('1.3.101.112')) });
    const { key, publicKeyPem } = check(csr);
    expect(key).toBe('ed25519');
    expect(createPublicKey(publicKeyPem).equals(keys.publicKey)).toBe(true);
  });
});

describe('the PEM block', () => {
  const csr = makeCsr();

  test('may follow other text and end with whitespace, with LF or CRLF line endings', () => {
    expect(faultOf(`Certificate Request:\n  Data:\n${csr} \n\t\r\n`)).toBe('accepted');
    expect(faultOf(csr.replaceAll('\n', '\r\n'))).toBe('accepted');
    expect(faultOf(csr.trimEnd())).toBe('accepted');
    expect(faultOf(toPem(makeCsrDer(), 'NEW CERTIFICATE REQUEST'))).toBe('accepted');
  });

  test.each([
    ['', 'PEM'],
    ['-----BEGIN', 'PEM'],
    ['garbage', 'PEM'],
    [csr + csr, 'PEM'],
    [toPem(Buffer.of(1), 'PRIVATE KEY') + csr, 'PEM'],
    [toPem(makeCsrDer(), 'CERTIFICATE'), 'PEM'],
    [csr.replace('-----END CERTIFICATE REQUEST-----', ''), 'PEM'],
    [csr.replace('END CERTIFICATE', 'END NEW CERTIFICATE'), 'PEM'],
    [csr.replace('\n', '\nProc-Type: 4,ENCRYPTED\n\n'), 'PEM'],
    [csr.replace('\n', '\n*'), 'PEM'],
    [csr.replace('\n', '\n===='), 'PEM'],
    [` ${csr}`, 'PEM'],
    [`${csr}more`, 'TRAILING_DATA'],
    [toPem(Buffer.concat([makeCsrDer(), Buffer.of(0)])), 'TRAILING_DATA'],
    ['x'.repeat(65_537), 'TOO_LARGE'],
  ])('is rejected: %.60s… (%s)', (text, fault) => {
    expect(faultOf(text)).toBe(fault);
  });
});

describe('the DER structure', () => {
  test.each<[string, CsrOptions]>([
    ['no request at all', { tamper: () => sequence() }],
    ['garbage', { tamper: () => Buffer.from('garbage') }],
    ['cut short', { tamper: (request) => request.subarray(0, -1) }],
    ['version 2', { version: der(0x02, Buffer.of(1)) }],
    ['an extra element', { changeInfo: (info) => der(0x30, info.subarray(3), der(0x05)) }],
    ['an indefinite length', { tamper: indefinite }],
    ['a non-minimal length', { tamper: longLength }],
    ['a subject that is not a sequence', { subject: set() }],
    ['an attribute without values', { attributes: [sequence(oid('1.2.3'))] }],
  ])('%s is malformed', (_name, options) => {
    expect(faultOf(options)).toBe('MALFORMED');
  });

  test('may omit the attributes', () => {
    expect(faultOf({ attributes: undefined })).toBe('accepted');
  });

  test('may have other attributes', () => {
    const challenge = sequence(oid('1.2.840.113549.1.9.7'), set(der(0x13, Buffer.from('secret'))));
    const system = sequence(oid('1.3.6.1.4.1.311.13.2.3'), set(der(0x16, Buffer.from('10.0.1'))));
    expect(faultOf({ attributes: [challenge, system] })).toBe('accepted');
  });
});

/** Re-encodes the outer value with an indefinite length, which BER allows and DER does not. */
function indefinite(request: Buffer): Buffer {
  return Buffer.concat([Buffer.of(0x30, 0x80), request.subarray(3), Buffer.of(0, 0)]);
}

function longLength(request: Buffer): Buffer {
  return Buffer.concat([Buffer.of(0x30, 0x82, 0), request.subarray(2)]);
}

describe('the deny list', () => {
  test.each(['bob.mcollective', 'BOB.McOllective', 'bob.mcollective.', 'x.privileged.choria'])(
    '%s is denied',
    (name) => {
      expect(() => check(makeCsr({ dns: [identity, name] }))).toThrow(
        expect.objectContaining({
          fault: 'DENIED',
          reason: 'CSR_DENIED',
          message: expect.stringContaining(JSON.stringify(name)),
        }),
      );
    },
  );

  test('denies a node by its own name', () => {
    expect(faultOf({ commonNames: ['bob.choria'] }, 'bob.choria')).toBe('DENIED');
  });

  test('also matches a name in its original case', () => {
    const upper = parseDenyList(['[A-Z]']);
    expect(() => checkCsr(makeCsr({ dns: ['Bob'] }), identity, upper, ['*'])).toThrow(/"Bob" is denied/);
  });

  test('denies nothing if it is empty', () => {
    expect(() =>
      checkCsr(makeCsr({ dns: ['bob.mcollective'] }), identity, parseDenyList([]), ['*']),
    ).not.toThrow();
  });
});

test('keeps the error message to one short line', () => {
  const name = `x\n${'y'.repeat(5_000)}`;
  expect(() => check(makeCsr({ commonNames: [name] }))).toThrow(
    expect.objectContaining({ reason: 'CSR_INVALID', message: expect.stringMatching(/^[^\n]{1,250}$/) }),
  );
});
