import { X509Certificate } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { defaultRolePatterns } from '../../../../shared/tls/roles.ts';
import {
  makeAuthority,
  makeCertificate,
  type TestCertificateOptions,
} from '../../../../test/support/certificates.ts';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import type { HelperReply } from '../../model/helper.ts';
import { createCertificateGuard } from './certificate-guard.ts';

const ca = await makeAuthority({ name: 'site CA' });
const own = await makeCertificate({
  issuer: ca,
  dns: ['provisioner.example.net', 'localhost'],
  ips: ['192.0.2.1'],
});
const guard = createCertificateGuard({
  files: { current: { caPem: ca.certificatePem, chainToRootPem: own.certificatePem + ca.certificatePem } },
  roles: {
    ...defaultRolePatterns,
    admin: ['DNS:admin\\.example\\.net'],
    operator: ['DNS:.*\\.ops\\.example\\.net'],
  },
  discoveryHosts: ['discovery.example.net'],
});

const check = (reply: Partial<HelperReply>) => guard(helperReply(reply));
const issue = async (options: TestCertificateOptions) =>
  (await makeCertificate({ issuer: ca, usages: ['serverAuth', 'clientAuth'], ...options })).certificatePem;
const file = (content: string | Buffer) => ({
  files: [{ path: 'f', content: Buffer.from(content), mode: undefined, owner: '', group: '' }],
});

const ops = { dns: ['x.ops.example.net'] };
const operator = await issue(ops);
const der = new X509Certificate(operator).raw;

describe("a certificate from the site's CA", () => {
  it.each<[TestCertificateOptions, string]>([
    [{ dns: ['n1.example.net', 'X.OPS.example.net'] }, 'role operator'],
    [{ ...ops, notBefore: new Date('2040-01-01'), notAfter: new Date('2041-01-01') }, 'role operator'],
    [{ uris: ['slipway:role:discovery'] }, 'slipway:role:discovery'],
    [{ uris: ['slipway:role:operator'] }, 'slipway:role:operator'],
    [{ uris: ['slipway:role:admin'] }, 'slipway:role:admin'],
    [{ dns: ['admin.example.net'] }, 'role admin'],
    [{ dns: ['discovery.example.net'] }, 'service at discovery.example.net'],
    [{ dns: ['provisioner.example.net'], usages: ['serverAuth'] }, 'service at provisioner.example.net'],
    [{ dns: ['*.example.net'] }, 'service at'],
    [{ ips: ['192.0.2.1'] }, 'service at 192.0.2.1'],
    [{ ca: true }, 'can sign'],
  ])('is denied with %j', async (options, why) => {
    expect(check({ certificate: await issue(options) })).toContain(why);
  });

  it.each<TestCertificateOptions>([
    { dns: ['n1.example.net', 'localhost'], ips: ['127.0.0.1'] },
    { ...ops, usages: ['serverAuth'] },
  ])('is delivered with %j', async (options) => {
    expect(check({ certificate: await issue(options), ca: ca.certificatePem })).toBeUndefined();
  });
});

it.each<[string, Partial<HelperReply>]>([
  ['after another certificate', { certificate: (await issue({})) + operator }],
  ['in ca', { ca: ca.certificatePem + operator }],
  ['in a setting', { configuration: new Map([['cert', operator.replaceAll('\n', ' ')]]) }],
  ['in an action policy', { actionPolicies: new Map([['a', operator]]) }],
  ['in an OPA policy', { opaPolicies: new Map([['a', operator]]) }],
  ['in a file with CRLF', file(operator.replaceAll('\n', '\r\n'))],
  ['in a UTF-16 file', file(Buffer.from(operator, 'utf16le'))],
  ['in a YAML file', file(`cert: |\n  ${operator.replaceAll('\n', '\n  ')}`)],
  ['in a JSON file', file(JSON.stringify({ cert: operator }).replaceAll('/', '\\/'))],
  ['in a kubeconfig', file(`client-certificate-data: ${Buffer.from(operator).toString('base64')}\nuser: a`)],
  ['as base64 without PEM lines', file(`cert ${der.toString('base64')}`)],
  ['as DER', file(der)],
  ['in a binary key store', file(Buffer.concat([Buffer.alloc(33, 0xfe), der, Buffer.alloc(20)]))],
])('a certificate with a role is found %s', (_name, reply) => {
  expect(check(reply)).toContain('role operator');
});

describe('a certificate with the name of a role', () => {
  it("is denied if an intermediate of the site's CA issued it, even if the reply omits that", async () => {
    const intermediate = await makeAuthority({ name: 'issuing CA', issuer: ca });
    const certificate = await issue({ ...ops, issuer: intermediate });
    expect(check({ ...file(certificate), ca: intermediate.certificatePem })).toContain('in this site');
    expect(check({ certificate })).toContain('whole chain');
  });

  it('is delivered if another CA issued it', async () => {
    const other = await makeAuthority({ name: 'site CA' });
    const certificate = await issue({ ...ops, issuer: other });
    expect(check({ certificate, ca: other.certificatePem })).toBeUndefined();
    expect(check(file(certificate))).toBeUndefined();
  });
});

it('does not throw on damaged certificates or on the largest files', async () => {
  const damage = fc.property(fc.nat(der.length - 1), fc.nat(255), (at, byte) => {
    const damaged = Buffer.from(der);
    damaged[at] = byte;
    expect(() => check({ certificate: damaged.toString('base64'), ...file(damaged) })).not.toThrow();
  });
  await fc.assert(damage, { seed: 1, numRuns: 300 });
  expect(check(file('MIIB'.repeat(4 * 2 ** 20)))).toBeUndefined();
});
