// Enrols real agents with the JWTs of kube-apiserver and Vault.

import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { bootWithJwt, joinToken, secretOf, whyShows, writeSecretProfiles } from '../../support/e2e/join.ts';
import { KeySite, type Settings } from '../../support/e2e/node-keys/site.ts';
import type { JwtIssuer } from '../../support/issuers/issuer.ts';
import { startKubernetesIssuer } from '../../support/issuers/kubernetes.ts';
import { startVaultIssuer } from '../../support/issuers/vault.ts';
import { hasKubernetes } from '../../support/kubernetes/api-server.ts';
import { hasVault } from '../../support/servers/vault.ts';

const timeout = 300_000;

/** Enrols one machine before a rotation of the issuer's key, and one after it. */
async function enrolAcrossRotation(issuer: JwtIssuer, rule: Settings) {
  onTestFinished(() => issuer.stop());
  const join = [
    { name: 'web', issuer: issuer.issuer, ca_file: issuer.caFile, names: 'i-*.example.net', ...rule },
  ];
  const site = await KeySite.prepare({ join });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  writeSecretProfiles(site, [[{ join: 'web', claims: rule.claims }, '{{ claims.iss }}']]);
  await site.startDiscovery();
  await site.startProvisioner();
  const token = { jwt_file: await joinToken(site, 'web') };
  const enrol = async (id: string) => {
    const machine = await bootWithJwt(
      site,
      `${id}.example.net`,
      (audience) => issuer.mint(id, audience),
      token,
    );
    await site.confirmed(machine.identity);
    expect(secretOf(machine)).toBe(`hunter2 ${issuer.issuer}`);
    expect(await site.binding(machine.identity)).toMatchObject({ nodeKey: machine.key, joinRule: 'web' });
    expect(await site.events('STEP_FAILED', machine.identity)).toEqual([]);
  };
  await enrol('i-1');
  await issuer.rotate();
  await enrol('i-2');
  return { site, token };
}

test.skipIf(!hasKubernetes)(
  'enrols with the tokens of kube-apiserver, also after it rotates its key',
  { timeout },
  async () => {
    const issuer = await startKubernetesIssuer();
    await enrolAcrossRotation(issuer, {
      keys_url: issuer.jwksUrl,
      claims: { sub: 'system:serviceaccount:default:machine' },
      identity: '{{ claims["kubernetes.io"].node.name }}.example.net',
    });
  },
);

test.skipIf(!hasVault)(
  'enrols with the tokens of Vault, also after it rotates its key, until they expire',
  { timeout },
  async () => {
    const issuer = await startVaultIssuer();
    const { site, token } = await enrolAcrossRotation(issuer, {
      claims: { 'https://sts.amazonaws.com/': { aws_account: '123456789012' } },
      identity:
        '{{ claims["https://sts.amazonaws.com/"].ec2_source_instance_arn | split: "/" | last }}.example.net',
    });
    const expired = async (audience: string) => setTimeout(1_100, await issuer.mint('i-3', audience, 1));
    const late = await bootWithJwt(site, 'i-3.example.net', expired, token);
    await whyShows(site, late.identity, 'JWT expired at');
    expect(await site.binding(late.identity)).toBeUndefined();
  },
);
