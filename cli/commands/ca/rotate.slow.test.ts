import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CredentialKind } from '../../../shared/gen/slipway/node/v1/installation.ts';
import { Authority, GetAuthoritiesResponse } from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import { NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keysOf } from '../../../shared/trust/ca-statement.ts';
import { newCa, statement } from '../../../test/support/ca-statements.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import {
  assertReplaceable,
  casOf,
  createRotation,
  currentCa,
  missingWrites,
  statementsOf,
} from '../../site/ca/rotation-files.ts';
import { caKinds } from '../../site/file-table.ts';
import { siteFile } from '../../site/layout.ts';
import { nextStep, type SiteState } from './next-step.ts';
import { approvalsToCopy, checklist, filesToCopy } from './rotation-notes.ts';

const [a, b] = await Promise.all([newCa('a'), newCa('b')]);

function stateWith(loaded: Partial<GetAuthoritiesResponse> = {}): SiteState {
  const file = { signer: a.key, bundle: parseCertificates(a.pem + b.pem) };
  const ca = { signer: a.key, trusted: [b.pem, a.pem], digest: 'both' };
  return {
    files: new Map([
      ['site', file],
      ['node', file],
    ]),
    statements: [statement(1, a, a, b)],
    loaded: GetAuthoritiesResponse.create({ site: ca, node: ca, caStatement: 1, ...loaded }),
  };
}

test.each([
  { caStatement: 0 },
  { memberDifferences: ['m2'] },
  { node: Authority.create({ signer: a.key, trusted: [a.pem] }) },
  { site: Authority.create({ signer: b.key, trusted: [a.pem, b.pem] }) },
])('takes no step until all members have loaded the files: %#', (loaded) => {
  expect(nextStep('add', stateWith(loaded), [], ['*']).kind).toBe('AWAIT_SERVICES');
});

test('waits for lagging nodes unless they are skipped, and marks those that need a visit', () => {
  const has = (authority: string, reported = true) => ({
    reported,
    credentials: [{ kind: CredentialKind.TLS_CERTIFICATE, authority }],
  });
  const stated = { trustedCas: [a.key, b.key], caStatement: 1 };
  const records = [
    { identity: 'ready', ...stated, installation: has('both') },
    { identity: 'refused', reason: 'NODE_REFUSED' },
    { identity: 'x-stale', ...stated, installation: has('old') },
    { identity: 'x-unknown', ...stated, installation: {}, credentialExpiresAt: new Date() },
    { identity: 'x-off', trustedCas: [a.key], installation: has('both') },
    { identity: 'released', trustedCas: [a.key], installation: has('both', false) },
  ].map(NodeRecord.fromPartial);
  expect(nextStep('add', stateWith(), records, ['x-*'])).toMatchObject({
    kind: 'AWAIT_NODES',
    nodes: [{ record: { identity: 'released' } }],
  });
  expect(nextStep('add', stateWith(), records, ['x-*', 'released'])).toMatchObject({
    step: 'switch',
    skipped: { length: 4 },
  });
});

test("names the closed site as the cause if a node's renewal waits after a restore", () => {
  const record = NodeRecord.fromPartial({
    trustedCas: [a.key, b.key],
    caStatement: 1,
    installation: {
      reported: true,
      credentials: [{ kind: CredentialKind.TLS_CERTIFICATE, authority: 'old' }],
    },
    findings: [{ code: 'RENEWAL_WAITING' }],
  });
  expect(nextStep('add', stateWith(), [record], [])).toMatchObject({
    nodes: [{ why: expect.stringContaining('slipway identity open') }],
  });
});

test.each([[[]], [['--compose']]])(
  'continues a step after any of its writes, keeps unrelated CAs, and never overwrites an unknown key: %j',
  async (flags) => {
    const root = testFolder();
    const site = join(root, 'site');
    await slipway(['init', site, '--host', 'site.example.net', ...flags], { env: { HOME: root } });
    const bundle = siteFile(site, 'certs/ca.pem');
    appendFileSync(bundle, (readFileSync(bundle, 'utf8') + a.pem).replaceAll('\n', '\r\n').trim());
    const rotation = await createRotation(site, [...caKinds], undefined, new Date());
    const addColleague = () =>
      slipway(['operator', 'add', 'ops-2', '--site', site, '--output', join(root, 'access')]);
    await addColleague();
    expect(checklist(site, rotation, 'switch').at(-1)).toMatch(/: ops-2\.$/);
    expect(checklist(site, rotation, 'switch').join()).toContain('--pem DIR');
    for (const step of ['add', 'switch', 'drop'] as const) {
      for (const left of [3, 2, 1, 0]) {
        const writes = missingWrites(site, { ...rotation, step });
        expect(writes).toHaveLength(left);
        if (writes[0]) writeFileSync(writes[0].path, writes[0].text);
      }
    }
    await addColleague();
    expect(checklist(site, rotation, 'drop').join()).not.toContain('ops-2');
    const [old, next] = casOf(rotation, 'site').map(({ signer }) => signer);
    expect(keysOf(currentCa(site, 'site').bundle)).toEqual([a.key, next]);
    expect(statementsOf(site).map(({ cas }) => keysOf(cas))).toEqual([[old, next], [next]]);

    await slipway(['ca', 'create', join(root, 'other')]);
    copyFileSync(join(root, 'other/ssh-ca-key.pem'), siteFile(site, 'ssh-ca-key.pem'));
    expect(() => missingWrites(site, rotation)).toThrow('was replaced during the rotation');
    for (const signer of [a.key, b.key])
      expect(() =>
        assertReplaceable('node', currentCa(site, 'node'), Authority.create({ signer, trusted: [a.pem] })),
      ).toThrow('intermediate');
  },
);

test('names the command for the Secrets instead of files to copy if the site is on Kubernetes', async () => {
  const root = testFolder();
  const site = join(root, 'site');
  await slipway(['init', site, '--host', 'site.example.net', '--kubernetes'], { env: { HOME: root } });
  const reminder = [expect.stringContaining('slipway kubernetes secrets')];
  expect(filesToCopy(site, caKinds)).toEqual(reminder);
  expect(approvalsToCopy(site, caKinds)).toEqual(reminder);
});

test.each([
  ['new', b, 'STEP'],
  ['old', a, 'AWAIT_NODES'],
])('after a restore, a node with a later statement for the %s CA', (_, ca, kind) => {
  const state = {
    ...stateWith({ site: Authority.create({ signer: b.key, trusted: [a.pem, b.pem] }) }),
    files: new Map([['site' as const, { signer: b.key, bundle: parseCertificates(a.pem + b.pem) }]]),
  };
  const record = NodeRecord.create({ identity: 'ahead', caStatement: 2, trustedCas: [ca.key] });
  expect(nextStep('switch', state, [record], []).kind).toBe(kind);
});
