import { execFileSync, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { pinOf } from '../../../shared/trust/ca-pin.ts';
import { parseStatements } from '../../../shared/trust/ca-statement.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { newCa, statement } from '../../../test/support/ca-statements.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { caStatus } from './status.ts';

async function newSite() {
  const root = testFolder();
  const path = (name: string) => join(root, name);
  const run = (...args: string[]) => slipway(args, { env: { HOME: root } });
  await run('init', path('site'), '--host', 'site.example.net');
  await run('ca', 'create', path('next'));
  return {
    path,
    run,
    read: (name: string) => readFileSync(path(name), 'utf8'),
    trust: (key: string, ...cas: string[]) => run('ca', 'trust', ...cas.map(path), '--key', path(key)),
  };
}

const [oldCa, oldKey, nextCa, nextKey] = [
  'site/certs/ca.pem',
  'site/certs/ca-key.pem',
  'next/ca.pem',
  'next/ca-key.pem',
];

test('shows the SSH host CA only for a pattern that is one field of known_hosts', async () => {
  const { path, run } = await newSite();
  const show = (...words: string[]) => run('ca', 'show', '--site', path('site'), '--ssh', ...words);
  for (const pattern of ['*.example.net', '*.example.net,!db-?.example.net,[10.0.*]:2222,fd00::*']) {
    const { out } = await show(pattern);
    expect(out.split(' ').slice(0, 3)).toEqual(['@cert-authority', pattern, 'ssh-ed25519']);
  }
  expect(await show()).toMatchObject({ code: 2, out: '' });
  for (const pattern of ['', 'a b', 'a\tb', 'a\n', 'a,', '#a', '|1|a', '!a', '--insecure', 'a'.repeat(1_025)])
    expect(await show(pattern), pattern).toMatchObject({ code: 2, out: '' });
});

test('refuses statements that would strand nodes or that they would reject, and keeps the file', async () => {
  const { trust, read, path, run } = await newSite();
  const refuses = async (message: string, key: string, ...cas: string[]) => {
    const before = read('site/ca-statements.json');
    const { code, err } = await trust(key, ...cas);
    expect([code > 0, err]).toEqual([true, expect.stringContaining(message)]);
    expect(read('site/ca-statements.json')).toBe(before);
  };
  writeFileSync(
    path('expired.pem'),
    (await newCa('x', { notBefore: new Date(0), notAfter: new Date(1e6) })).pem,
  );
  writeFileSync(path('cut.pem'), read(oldCa) + read(nextCa).slice(0, 200));
  await refuses('belongs to none of these CAs', oldKey, nextCa);
  await refuses('belongs to none of these CAs', 'site/certs/provisioner-key.pem', oldCa, nextCa);
  await refuses('do not trust this key yet', nextKey, oldCa, nextCa);
  await refuses('is not a CA certificate', oldKey, oldCa, 'site/certs/provisioner.pem');
  await refuses('expired on', oldKey, oldCa, 'expired.pem');
  await refuses('truncated', oldKey, 'cut.pem');
  await refuses('no complete BEGIN CERTIFICATE', oldKey, oldCa, nextKey);
  await refuses('not a private key', oldCa, oldCa, nextCa);

  expect(await trust(oldKey, oldCa, nextCa, oldCa)).toMatchObject({ code: 0 });
  expect(parseStatements(read('site/ca-statements.json'))[0]?.cas).toHaveLength(2);
  await refuses('nodes would reject', nextKey, nextCa);
  await refuses('keeps no CA of statement 1', oldKey, 'next/node-ca.pem');
  await refuses('belongs to no CA of statement 1', 'next/node-ca-key.pem', oldCa, 'next/node-ca.pem');
  expect((await run('ca', 'trust', path(oldCa), '--key', path(oldKey), '--number', '1')).err).toContain(
    'must increase',
  );
  expect((await run('ca', 'create', path('next'))).err).toContain('is not empty');

  writeFileSync(path('site/ca-statements.json'), '{');
  await refuses('not JSON', oldKey, oldCa);
  const check = await run('config', 'check', 'provisioner', path('site/provisioner.yaml'));
  expect(check.out + check.err).toContain('ca_statements: expected CA statements');
});

test('with both CAs in ca.pem, certificates come from that of the key, and user data pins that of the services', async () => {
  const { path, read, run } = await newSite();
  const pinned = async () =>
    readProvisioningToken(parse((await run('user-data')).out).write_files[0].content).caSha256;
  const [before, after] = [new X509Certificate(read(oldCa)), new X509Certificate(read(nextCa))];
  appendFileSync(path(oldCa), read(nextCa));
  expect(await pinned()).toBe(pinOf(before).caSha256);
  copyFileSync(path(nextKey), path(oldKey));
  expect(await run('certs', 'dev', path('site/certs'), '--force')).toMatchObject({ code: 0 });
  const issued = new X509Certificate(read('site/certs/discovery.pem'));
  expect([issued.verify(after.publicKey), issued.checkHost('site.example.net')]).toEqual([
    true,
    'site.example.net',
  ]);
  expect(await pinned()).toBe(pinOf(after).caSha256);
});

test
  .skipIf(spawnSync('openssl', ['version']).error)
  .each([
    'rsa-pss -pkeyopt rsa_keygen_bits:2048 -pkeyopt rsa_pss_keygen_md:sha384',
    'ec -pkeyopt ec_paramgen_curve:P-384',
    'ed448',
  ])('signs without a site, with a key on standard input: %s', async (type) => {
  const cwd = testFolder();
  const openssl = (args: string) =>
    execFileSync('openssl', args.split(' '), { cwd, encoding: 'utf8', stdio: 'pipe' });
  openssl(`req -x509 -subj /CN=ca -passout pass:secret -keyout key.pem -out ca.pem -newkey ${type}`);
  const args = ['ca', 'trust', join(cwd, 'ca.pem'), '--statements', join(cwd, 'out.json'), '--key'];
  expect((await slipway([...args, join(cwd, 'key.pem')])).err).toContain('is encrypted');
  await slipway([...args, '-'], { input: openssl('pkey -in key.pem -passin pass:secret') });
  expect(parseStatements(readFileSync(join(cwd, 'out.json'), 'utf8'))).toHaveLength(1);
});

test('status counts the nodes of each CA, and says why a node lacks the statement', async () => {
  const [a, b, c] = await Promise.all([newCa('a'), newCa('b'), newCa('c')]);
  const records = [
    { identity: 'done', trustedCas: [a.key, b.key], caStatement: 1 },
    { identity: 'fresh', trustedCas: [b.key] },
    { identity: 'behind', trustedCas: [a.key], lastSeenAt: new Date(5) },
    { identity: 'older' },
    { identity: 'foreign', trustedCas: [c.key] },
    { identity: 'ahead', trustedCas: [a.key], caStatement: 4 },
    { identity: 'retired', reason: 'NODE_RETIRED' },
    { identity: 'refused', reason: 'NODE_REFUSED' },
    { identity: 'stranger', reason: 'TOKEN_REVOKED' },
    { identity: 'without-jwt', findings: [{ code: 'ISSUER_UNAVAILABLE' }] },
  ].map(NodeRecord.fromPartial);
  expect(caStatus(records, [statement(1, a, a, b)])).toMatchObject({
    statement: 1,
    nodes: 6,
    cas: [
      { keySha256: a.key, subject: 'CN=a', listed: true, nodes: 3 },
      { keySha256: b.key, listed: true, nodes: 2 },
      { keySha256: c.key, listed: false, nodes: 1 },
    ],
    lacking: [
      { identity: 'behind', reason: 'PENDING', lastSeenAt: new Date(5) },
      { identity: 'older', reason: 'NOT_REPORTING' },
      { identity: 'foreign', reason: 'OTHER_CAS' },
      { identity: 'ahead', reason: 'OTHER_CAS' },
    ],
  });
});
