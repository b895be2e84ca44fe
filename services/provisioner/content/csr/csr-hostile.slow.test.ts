import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  alternativeNames,
  dnsName,
  extensionRequest,
  makeCsr,
  makeCsrDer,
  toPem,
} from '../../../../test/support/csr-maker.ts';
import { der, sequence, set } from '../../../../test/support/der.ts';
import { checkCsr } from './csr.ts';
import { CsrError } from './csr-error.ts';
import { defaultDenyPatterns, parseDenyList } from './deny-list.ts';

const identity = 'n1.example.net';
const denyList = parseDenyList(defaultDenyPatterns);

/** Returns true if the request is accepted. Asserts that the check throws only CsrError. */
function accepts(csr: string): boolean {
  try {
    checkCsr(csr, identity, denyList, ['*']);
    return true;
  } catch (error) {
    expect(error).toBeInstanceOf(CsrError);
    return false;
  }
}

const folder = new URL('./testdata/', import.meta.url);
const requests = [
  ...readdirSync(folder).map((file) => contentOf(readFileSync(new URL(file, folder), 'utf8'))),
  makeCsrDer({ dns: [identity, 'alt.example.net'] }),
];

function contentOf(pem: string): Buffer {
  return Buffer.from(pem.replace(/.*-----BEGIN [A-Z ]*-----|-----END.*/gs, ''), 'base64');
}

test('rejects a request with any byte changed', async () => {
  const change = fc.record({ at: fc.nat(), by: fc.integer({ min: 1, max: 255 }) });
  await fc.assert(
    fc.property(fc.constantFrom(...requests), change, (request, { at, by }) => {
      const changed = Buffer.from(request);
      const offset = at % changed.length;
      changed[offset] = (changed[offset] ?? 0) ^ by;
      expect(accepts(toPem(changed))).toBe(false);
    }),
    { numRuns: 2_000 },
  );
});

test('rejects an RSA-PSS request with any byte changed, including unsigned bytes', () => {
  const request = contentOf(readFileSync(new URL('openssl-rsa-pss.pem', folder), 'utf8'));
  for (let offset = 0; offset < request.length; offset += 1) {
    for (const by of [0x01, 0x06, 0x08, 0x40, 0xff]) {
      const changed = Buffer.from(request);
      changed[offset] = (changed[offset] ?? 0) ^ by;
      expect(accepts(toPem(changed)), `byte ${offset} changed by ${by}`).toBe(false);
    }
  }
});

test('rejects a truncated or spliced request', async () => {
  const splice = fc.record({
    at: fc.nat(),
    length: fc.nat({ max: 40 }),
    insert: fc.uint8Array({ maxLength: 40 }),
  });
  await fc.assert(
    fc.property(
      fc.constantFrom(...requests),
      fc.array(splice, { minLength: 1, maxLength: 4 }),
      (request, splices) => {
        let changed = Buffer.from(request);
        for (const { at, length, insert } of splices) {
          const offset = at % (changed.length + 1);
          changed = Buffer.concat([changed.subarray(0, offset), insert, changed.subarray(offset + length)]);
        }
        fc.pre(!changed.equals(request));
        expect(accepts(toPem(changed))).toBe(false);
      },
    ),
    { numRuns: 1_000 },
  );
});

test('rejects arbitrary text', async () => {
  const marks = fc.constantFrom(
    '-----BEGIN CERTIFICATE REQUEST-----\n',
    '-----END CERTIFICATE REQUEST-----',
    'MII=',
    '\n',
  );
  await fc.assert(
    fc.property(fc.array(fc.oneof(marks, fc.string({ unit: 'binary' }))), (parts) => {
      expect(accepts(parts.join(''))).toBe(false);
    }),
    { numRuns: 1_000 },
  );
});

test('rejects deeply nested values', () => {
  let nested = der(0x30);
  while (nested.length < 40_000) nested = der(0x30, nested);
  expect(accepts(toPem(nested))).toBe(false);
  expect(accepts(makeCsr({ subject: nested }))).toBe(false);
});

test('checks requests with thousands of values quickly', () => {
  const names = Array.from({ length: 6_000 }, () => dnsName('a.b'));
  const many = extensionRequest([alternativeNames(...names)]);
  expect(accepts(makeCsr({ attributes: [many] }))).toBe(true);
  expect(accepts(makeCsr({ subject: sequence(...Array.from({ length: 15_000 }, () => set())) }))).toBe(false);
});

test('returns the same DNS names as OpenSSL', async () => {
  const label = fc.stringMatching(/^[a-z0-9]([a-z0-9-]{0,8}[a-z0-9])?$/);
  const names = fc.array(
    fc.array(label, { minLength: 1, maxLength: 4 }).map((labels) => `${labels.join('.')}.test`),
  );
  await fc.assert(
    fc.property(names, (dns) => {
      fc.pre(dns.length > 0);
      const csr = makeCsr({ dns });
      const text = execFileSync('openssl', ['req', '-noout', '-text', '-verify'], {
        input: csr,
        stdio: ['pipe', 'pipe', 'ignore'],
      }).toString();
      const read = [...text.matchAll(/DNS:([^,\s]+)/g)].map((match) => match[1]);
      expect(checkCsr(csr, identity, denyList, ['*']).dnsNames).toEqual(read);
    }),
    { numRuns: 20 },
  );
});
