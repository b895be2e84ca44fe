import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { agentConfiguration } from '../../../test/support/agent-configurations.ts';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { AgentHarness, configuration, reasonOf } from '../../../test/support/harnesses/agent-harness.ts';
import { verifyChallenge } from '../../trust/challenge.ts';
import { proof } from '../../trust/proof.ts';
import { Secret } from '../../trust/secret.ts';
import { UnsupportedError } from './refusal.ts';

let harness: AgentHarness;

beforeEach(() => {
  harness = new AgentHarness();
});

const nonce = randomBytes(32);
const subject = {
  commonName: 'web-1',
  country: '',
  province: '',
  locality: '',
  organization: '',
  organizationalUnit: '',
};

function serverToken(publicKey: Buffer): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${part({ alg: 'EdDSA' })}.${part({ public_key: publicKey.toString('hex') })}.AA`;
}

/** Returns a configuration that has a server token and disables provisioning. */
function withToken(version: number, serverJwt: string) {
  return agentConfiguration({ ...configuration(version), serverJwt });
}

describe('GetJwt', () => {
  test('returns the token and a new ECDH key on each call', async () => {
    const agent = await harness.boot(undefined, { token: new Secret('the.provisioning.token') });
    const run = harness.newRun();
    const first = await agent.getJwt(harness.callOf(run));
    const second = await agent.getJwt(harness.callOf(run));
    expect(first.token?.reveal()).toBe('the.provisioning.token');
    expect(first.ecdhPublic).toHaveLength(32);
    expect(second.ecdhPublic).not.toEqual(first.ecdhPublic);
    expect(agent.identify().hasToken).toBe(true);
  });

  test('is unsupported without a token, but checks admission first', async () => {
    const agent = await harness.boot();
    await expect(agent.getJwt(harness.callOf(harness.newRun()))).rejects.toBeInstanceOf(UnsupportedError);
    expect(await reasonOf(agent.getJwt(harness.callOf(harness.newRun(), { identity: 'other' })))).toBe(
      'IDENTITY_MISMATCH',
    );
    expect(agent.identify().hasToken).toBe(false);
  });

  test('keeps the previous key pair if the caller has cancelled', async () => {
    const agent = await harness.boot(undefined, { token: new Secret('t') });
    const run = harness.newRun();
    const { ecdhPublic } = await agent.getJwt(harness.callOf(run));
    const aborted = AbortSignal.abort(new Error('cancelled'));
    await expect(agent.getJwt(harness.callOf(run, {}, aborted))).rejects.toThrow('cancelled');
    expect(
      await reasonOf(
        agent.configure(harness.callOf(run), agentConfiguration({ nodeEcdhPublic: ecdhPublic })),
      ),
    ).toBe('done');
  });
});

test("a proof is bound to the boot's server certificate", async () => {
  const certificateSha256 = 'ab'.repeat(32);
  const agent = await harness.boot('s3cret', { certificateSha256 });
  const run = harness.newRun();
  const attempt = (seen: string) => {
    const { identity, challenge } = harness;
    const given = proof({ secret: 's3cret', identity, runId: run.runId, challenge, certificateSha256: seen });
    return reasonOf(agent.getInventory(harness.callOf(run, { proof: given })));
  };
  expect(await attempt('')).toBe('PROOF_INVALID');
  expect(await attempt('cd'.repeat(32))).toBe('PROOF_INVALID');
  expect(await attempt(certificateSha256)).toBe('done');
});

describe('GenerateEd25519Key', () => {
  test('returns a signature that is valid only for this run and nonce', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const { publicKey, signature, directory } = await agent.generateEd25519Key(harness.callOf(run), nonce);
    const { identity } = harness;
    expect(verifyChallenge({ identity, runId: run.runId, nonce }, publicKey, signature)).toBe(true);
    const { runId } = harness.newRun();
    expect(verifyChallenge({ identity, runId, nonce }, publicKey, signature)).toBe(false);
    expect(directory).toBe(harness.directory);
    const seed = await harness.files.read(`${directory}/server.seed`);
    expect(seed?.toString()).toMatch(/^[0-9a-f]{64}$/);
    expect(await harness.files.mode(`${directory}/server.seed`)).toBe(0o600);
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'KEYED' });
    expect((await harness.onDisk()).problems).toEqual([]);
  });

  test('generates a new key each time, so a token for the previous key is refused', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const first = await agent.generateEd25519Key(harness.callOf(run), nonce);
    const second = await agent.generateEd25519Key(harness.callOf(run), nonce);
    const given = (key: Buffer) =>
      reasonOf(agent.configure(harness.callOf(run), withToken(1, serverToken(key))));
    expect(await given(first.publicKey)).toBe('KEY_CHANGED');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
    expect(await given(second.publicKey)).toBe('done');
  });

  test('stores a key that survives a reboot, and its token is installed with the configuration', async () => {
    const agent = await harness.boot();
    const { publicKey } = await agent.generateEd25519Key(harness.callOf(harness.newRun()), nonce);
    await agent.stop();
    const next = await harness.boot();
    const token = serverToken(publicKey);
    await next.configure(harness.callOf(harness.newRun()), withToken(1, `${token}\n`));
    await next.stop();
    const configured = await harness.boot();
    expect(configured.identify().provisioning).toBe(false);
    const written = await harness.files.read(`${harness.directory}/server.jwt`);
    expect(written?.toString()).toBe(token);
    expect(await harness.files.mode(`${harness.directory}/server.jwt`)).toBe(0o600);
    expect((await harness.onDisk()).problems).toEqual([]);
  });

  test('withdraws a committed configuration', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    await agent.generateEd25519Key(harness.callOf(run), nonce);
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('PROVISIONING_ENABLED');
    await agent.stop();
    const next = await harness.boot();
    expect(next.identify().provisioning).toBe(true);
    expect(await harness.onDisk()).toMatchObject({ status: 'NONE', problems: [] });
    expect(harness.commits).toBe(1);
  });

  test('keeps the old key if the old token cannot be removed', async () => {
    const agent = await harness.boot();
    const { publicKey } = await agent.generateEd25519Key(harness.callOf(harness.newRun()), nonce);
    const base = withToken(1, serverToken(publicKey));
    await agent.configure(harness.callOf(harness.newRun()), {
      ...base,
      configurationJson: '{"plugin.choria.server.provision":"true"}',
    });
    await agent.stop();
    const next = await harness.boot();
    const seed = await harness.files.read(`${harness.directory}/server.seed`);
    harness.files.beforeRemove = () => Promise.reject(new Error('not permitted'));
    const run = harness.newRun();
    await expect(next.generateEd25519Key(harness.callOf(run), nonce)).rejects.toThrow('not permitted');
    expect(await harness.files.read(`${harness.directory}/server.seed`)).toEqual(seed);
    expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
    harness.files.beforeRemove = async () => {};
    await next.generateEd25519Key(harness.callOf(run), nonce);
    expect(await harness.files.read(`${harness.directory}/server.jwt`)).toBeUndefined();
  });

  test('generates no key if the caller has cancelled', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const release = harness.holdWrites(/staging-\d+\/0$/);
    const first = agent.configure(harness.callOf(run), configuration(1));
    const cancel = new AbortController();
    const second = agent.generateEd25519Key(harness.callOf(run, {}, cancel.signal), nonce);
    const failed = expect(second).rejects.toThrow('cancelled');
    await settle();
    cancel.abort(new Error('cancelled'));
    await failed;
    release();
    await first;
    expect(await harness.onDisk()).toMatchObject({ status: 'COMMITTED' });
    expect(await harness.files.read(`${harness.directory}/server.seed`)).toBeUndefined();
  });
});

describe('GenerateCsr', () => {
  test("stores the request and its key in the node's directory", async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const { csrPem, sslDirectory } = await agent.generateCsr(harness.callOf(run), subject);
    expect(sslDirectory).toBe(`${harness.directory}/ssl`);
    expect((await harness.files.read(`${sslDirectory}/csr.pem`))?.toString()).toBe(csrPem);
    expect(await harness.files.mode(`${sslDirectory}/csr.pem`)).toBe(0o644);
    const key = await harness.files.read(`${sslDirectory}/private.pem`);
    expect(key?.toString()).toContain('BEGIN RSA PRIVATE KEY');
    expect(await harness.files.mode(`${sslDirectory}/private.pem`)).toBe(0o600);
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'KEYED' });
    expect((await harness.onDisk()).problems).toEqual([]);
  });

  test('has no effect if the caller cancels during key generation', async () => {
    const cancel = new AbortController();
    const agent = await harness.boot(undefined, {
      newCsr: async () => {
        cancel.abort(new Error('cancelled'));
        return { csrPem: 'csr', publicKeyPem: 'public', privateKeyPem: 'private' };
      },
    });
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    const attempt = agent.generateCsr(harness.callOf(run, {}, cancel.signal), subject);
    await expect(attempt).rejects.toThrow('cancelled');
    expect(await harness.onDisk()).toMatchObject({ status: 'COMMITTED', stage: 'CONFIGURED' });
    expect(await harness.files.list(`${harness.directory}/ssl`)).toEqual([]);
  });

  test('records nothing if the caller cancels while key generation is queued', async () => {
    const cancel = new AbortController();
    const agent = await harness.boot(undefined, {
      newCsr: (_subject, signal) => {
        cancel.abort(new Error('cancelled'));
        return Promise.reject(signal.reason);
      },
    });
    const run = harness.newRun();
    await expect(agent.generateCsr(harness.callOf(run, {}, cancel.signal), subject)).rejects.toThrow(
      'cancelled',
    );
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toBeUndefined();
  });
});

test('provisioning stays enabled by default if the token sets chpd', async () => {
  const agent = await harness.boot(undefined, { provisioningByDefault: true });
  const run = harness.newRun();
  await agent.configure(harness.callOf(run), configuration(1));
  expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('PROVISIONING_ENABLED');
  await agent.configure(harness.callOf(run), configuration(2, { 'plugin.choria.server.provision': 'false' }));
  expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('done');
});

test('ARGUMENT_INVALID takes precedence over KEY_CHANGED', async () => {
  const agent = await harness.boot();
  const changed = { nodeEcdhPublic: new Uint8Array(32) };
  const attempt = (changes: Parameters<typeof agentConfiguration>[0]) =>
    reasonOf(
      agent.configure(harness.callOf(harness.newRun()), agentConfiguration({ ...changed, ...changes })),
    );
  expect(await attempt({})).toBe('KEY_CHANGED');
  expect(await attempt({ certificatePem: 'no certificate' })).toBe('ARGUMENT_INVALID');
  expect(await attempt({ serverJwt: 'no token' })).toBe('ARGUMENT_INVALID');
});
