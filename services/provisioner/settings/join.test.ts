import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { systemClock } from '../../../shared/async/clock.ts';
import { identity } from '../../../test/support/node-events.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { loadProvisionerConfig } from '../config.ts';
import { JoinRules } from '../identity/join/join-rules.ts';

const valid = {
  name: 'web',
  issuer: 'https://issuer.example.net',
  claims: { sub: 'web' },
  names: 'i-*',
  identity: '{{ claims.id }}',
};

async function load(rules: unknown, others = {}) {
  const file = join(temporaryDirectory(), 'provisioner.yaml');
  const trust = {
    tls: { cert: 'c', key: 'k', ca: 'a' },
    features: { jwt: true },
    jwt_verify_cert: 'v',
    node_keys: 'required',
  };
  writeFileSync(file, stringify({ discovery: 'd:1', helper: 'true', ...trust, join: rules, ...others }));
  const { config } = loadProvisionerConfig({ file, env: {} });
  return await JoinRules.open(config.join, { siteCas: () => [], clock: systemClock });
}

test('reads nested claims, alternatives and flags', async () => {
  const claims = { 'https://sts.amazonaws.com/': { aws_account: ['01', '02'] }, verified: true };
  const rules = await load([{ ...valid, claims }]);
  expect(rules?.named('web')?.settings).toMatchObject({
    names: ['i-*'],
    claims: { ...claims, verified: ['true'] },
  });
});

test.each([
  [{ claims: undefined }, 'customers can share an issuer'],
  [{ claims: {} }, 'customers can share an issuer'],
  [{ claims: { email_verified: true } }, 'customers can share an issuer'],
  [{ claims: { iss: 'x' } }, 'claims.iss: cannot be required'],
  [{ claims: { aud: 'x' } }, 'claims.aud: cannot be required'],
  [{ claims: { exp: '1' } }, 'claims.exp: cannot be required'],
  [{ claims: { sub: ['web', '*'] } }, 'expected an exact value'],
  [{ claims: { sub: '' } }, 'claims.sub: expected a value'],
  [{ claims: { sub: [] } }, 'claims.sub: expected a value'],
  [{ claims: { google: {} } }, 'claims.google: expected a value'],
  [{ claims: { account: 123 } }, 'put the number in quotes'],
  [{ claim: {} }, 'unknown setting'],
  [{ names: '.example.net' }, 'expected a glob'],
  [{ issuer: 'kubernetes' }, 'unless keys_url or keys_file is set'],
  [{ keys_url: 'http://issuer.example.net' }, 'http:// only on loopback'],
  [{ keys_url: valid.issuer, keys_file: 'k' }, 'got both'],
  [{ keys_file: 'provisioner.yaml' }, 'is not a usable JSON Web Key Set'],
  [{ ca_file: 'provisioner.yaml' }, 'has no valid PEM certificate'],
  [{ identity: '{{ identity }}' }, 'the only variable is claims'],
  [{ identity: '{{ claims.id' }, 'join[0].identity'],
  [{ identity: '{id}.example.net' }, 'expected a name, or a template'],
])('rejects the rule %j', async (change, message) => {
  await expect(load([{ ...valid, ...change }])).rejects.toThrow(message);
});

test('rejects two rules with one name, and a rule without node keys', async () => {
  await expect(load([valid, valid])).rejects.toThrow('also named web');
  await expect(load([valid], { node_keys: 'off' })).rejects.toThrow('needs node keys');
});

const awsClaims = {
  iss: 'https://ISSUER-ID.tokens.sts.global.api.aws',
  sub: 'arn:aws:iam::123456789012:role/web',
  'https://sts.amazonaws.com/': {
    aws_account: '123456789012',
    ec2_source_instance_arn: 'arn:aws:ec2:eu-west-1:123456789012:instance/i-0abc',
  },
};
const googleClaims = {
  iss: 'https://accounts.google.com',
  email: 'web@example-project.iam.gserviceaccount.com',
  google: {
    compute_engine: { project_id: 'example-project', zone: 'europe-west1-b', instance_name: 'web-x7' },
  },
};

test.each([
  ['AWS', awsClaims, 'i-0abc.eu-west-1.compute.internal'],
  ['Google Cloud', googleClaims, 'web-x7.europe-west1-b.c.example-project.internal'],
])(
  "the guide's rule for %s derives the host name from that cloud's claims",
  async (heading, claims, name) => {
    const guide = readFileSync(new URL('../../../docs/guides/control-who-joins.md', import.meta.url), 'utf8');
    const yaml = new RegExp(`## ${heading}\n.*?# provisioner.yaml([^\`]*)`, 's').exec(guide)?.[1];
    const rules = await load(parse(String(yaml)).join);
    expect(rules?.accepts(identity(name), { rule: 'web', claimsJson: JSON.stringify(claims) })).toBe(true);
  },
);
