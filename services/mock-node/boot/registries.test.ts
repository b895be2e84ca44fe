import { beforeAll, beforeEach, expect, test } from 'vitest';
import { makeAuthority, type TestCertificate } from '../../../test/support/certificates.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { Registries, type RegistriesOptions } from './registries.ts';

let authority: TestCertificate;
let warnings: string[];

beforeAll(async () => {
  authority = await makeAuthority();
});

beforeEach(() => {
  warnings = [];
});

function registriesOf(changes: Partial<RegistriesOptions> = {}): Registries {
  return new Registries({
    address: '127.0.0.1:1',
    tls: true,
    lingerMs: 0,
    clock: new FakeClock(),
    warn: (message) => warnings.push(message),
    ...changes,
  });
}

const boot = { certificate: undefined, token: undefined, anchor: { kind: 'HASH', caSha256: '' } } as const;

test('a node without a trust anchor does not report, and one warning is logged', () => {
  const registries = registriesOf();
  expect(registries.open(boot)).toBeUndefined();
  expect(registries.open(boot)).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining('Pass the CA certificate with --ca')]);
});

test('the trust anchor can come from a file or from the token', () => {
  expect(
    registriesOf().open({ ...boot, anchor: { kind: 'CA', caPem: authority.certificatePem } }),
  ).toBeDefined();
  expect(
    registriesOf().open({ ...boot, anchor: { kind: 'HASH', caSha256: authority.sha256 } }),
  ).toBeDefined();
  expect(warnings).toEqual([]);
});

test('no trust anchor is needed without TLS', () => {
  expect(registriesOf({ tls: false }).open(boot)).toBeDefined();
  expect(warnings).toEqual([]);
});
