import { expect, test } from 'vitest';
import type { ListedOperator } from '../../model/operator-certificate.ts';
import { operatorExpiries } from './operator-expiry.ts';

const dayMs = 86_400_000;
const now = Date.UTC(2030, 0, 1);

/** The times are days from now. */
function certificate(
  expires: number,
  used: number | undefined,
  changes: Partial<ListedOperator> = {},
): ListedOperator {
  return {
    name: 'ci',
    role: 'admin',
    keyHash: 'ab'.repeat(32),
    state: expires < 0 ? 'EXPIRED' : 'VALID',
    validFrom: now + (expires - 365) * dayMs,
    expiresAt: now + expires * dayMs,
    lastUsedAt: used === undefined ? undefined : now + used * dayMs,
    ...changes,
  };
}

test.each<[string, ListedOperator[], string[]]>([
  ['far from its expiry', [certificate(31, 0)], []],
  ['in its last month', [certificate(29, -60)], ['WARNING']],
  ['in its last week', [certificate(6, 0)], ['URGENT']],
  ['that has just expired', [certificate(-6, -7)], ['CRITICAL']],
  ['that expired years ago', [certificate(-900, -901)], ['CRITICAL']],
  ['that expired years ago, and is revoked', [certificate(-900, -901, { state: 'REVOKED' })], []],
  ['that expired years ago, and is replaced', [certificate(-900, -901), certificate(365, 0)], []],
  ['that is used every few months', [certificate(0.5, -150)], ['URGENT']],
  ['that was never used', [certificate(6, undefined)], []],
  ['that is abandoned', [certificate(6, -180)], []],
  ['that served one job', [certificate(0.1, -0.9, { validFrom: now - 0.9 * dayMs })], []],
  ['that is revoked', [certificate(6, 0, { state: 'REVOKED' })], []],
  ['whose CA is dropped', [certificate(6, 0, { state: 'CA_DROPPED' })], []],
  ['whose renewal is unused', [certificate(6, -1), certificate(365, undefined)], ['URGENT']],
  ['whose renewal is in use', [certificate(6, -1), certificate(365, 0)], []],
  ['that is still used after its renewal', [certificate(6, 0), certificate(365, -1)], ['URGENT']],
  ["beside another name's", [certificate(6, -1), certificate(365, 0, { name: 'ops-2' })], ['URGENT']],
])('rates a certificate %s', (_, certificates, severities) => {
  expect(operatorExpiries(certificates, [], now).map(({ severity }) => severity)).toEqual(severities);
});

test('names the holder and the date, and keeps an unusual name out of commands', () => {
  const certificates = [
    certificate(6, 0),
    certificate(7, 0, { name: '`reboot`' }),
    certificate(8, 0, { name: '-y' }),
  ];
  const found = operatorExpiries(certificates, [], now);
  expect(found[0]?.message).toBe('the certificate of ci expires at 2030-01-07T00:00:00.000Z');
  expect(found.map(({ word }) => word)).toEqual(['ci', 'NAME', 'NAME']);
});

test('omits a certificate that expiry_files covers', () => {
  const own = certificate(6, 0, { name: 'operator' });
  const reported = [{ subject: 'certs/operator.pem', name: 'CN=operator', expiresAt: own.expiresAt }];
  expect(operatorExpiries([own, certificate(6, 0)], reported, now).map(({ word }) => word)).toEqual(['ci']);
});
