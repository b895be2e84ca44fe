import { expect, test } from 'vitest';
import { identity } from '../../../../test/support/node-events.ts';
import { loaded, oneProfile } from '../../../../test/support/profiles.ts';
import { evaluateProfiles, type ProfileSet } from './profile-set.ts';

function replyTo(set: ProfileSet, rule: string | undefined, claims: object) {
  const join = rule === undefined ? undefined : { rule, claimsJson: JSON.stringify(claims) };
  return evaluateProfiles(set, { identity: identity('n1'), inventory: { factsJson: '' }, labels: {}, join })
    ?.reply;
}

test('a profile matches the claims of its own rule, nested or by a dotted path', async () => {
  const { set, warnings } = await loaded(`profiles:
  - { name: a, match: { join: aws, claims: { "https://sts.amazonaws.com/": { role: [web, "db*"] } } }, defer: a }
  - { name: b, match: { join: [aws, gcp], claims: { google.zone: eu-* } }, defer: "{{ claims.google.zone }}" }
`);
  const claims = { 'https://sts.amazonaws.com/': { role: 'db1' }, google: { zone: 'eu-1' } };
  expect(['aws', 'gcp', 'other', undefined].map((rule) => replyTo(set, rule, claims)?.msg)).toEqual([
    'a',
    'eu-1',
    undefined,
    undefined,
  ]);
  expect(replyTo(set, 'aws', {})).toBeUndefined();
  expect(warnings).toEqual([]);
});

test('a profile that names no rule can neither match nor use claims', async () => {
  await expect(loaded('profiles: [{ name: p, match: { claims: { sub: x } }, defer: x }]')).rejects.toThrow(
    'also name the rule',
  );
  await expect(loaded(oneProfile('defer: "{{ claims.sub }}"'))).rejects.toThrow('names no join rule');
});

test('a rule is enough to select secrets and certificates', async () => {
  const { warnings } = await loaded(
    `secrets_dir: s
profiles:
  - name: p
    match: { join: aws, labels: { tier: a } }
    secrets: [key]
    certificate: { directory: tls }
    files: [{ path: key, content: "{{ secrets.key }}" }]
`,
    { 's/key': 'x' },
  );
  expect(warnings.filter((each) => each.includes('the profile p'))).toEqual([]);
});

test('a claim cannot inject a command into a hook', async () => {
  const { set } = await loaded(`profiles:
  - name: p
    match: { join: aws }
    files: [{ path: /etc/app/a, content: a }]
    services: { app: { paths: /etc/app, activate: "register {{ claims.sub }}" } }
`);
  expect(JSON.stringify(replyTo(set, 'aws', { sub: 'arn:aws:iam::1:role/web' }))).toContain(
    'register arn:aws:iam::1:role/web',
  );
  expect(() => replyTo(set, 'aws', { sub: 'a; reboot' })).toThrow('a shell or the agent would interpret');
});

test('warns of a rule that the site lacks, and of a profile that an earlier one shadows', async () => {
  const features = {
    jwt: true,
    ed25519: true,
    upgrades: false,
    nodeCa: true,
    sshCa: true,
    joinRules: ['aws'],
  };
  const { warnings } = await loaded(
    `profiles:
  - { name: a, match: { join: aws }, defer: x }
  - { name: b, match: { join: aws, claims: { sub: x } }, defer: x }
  - { name: c, match: { join: asw }, defer: x }
`,
    {},
    features,
  );
  expect(warnings).toEqual([
    expect.stringContaining('b is never used'),
    expect.stringContaining('c matches the join rule asw'),
  ]);
});
