import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import type { Agent, ServedAgent } from '../../../shared/agent/core/agent.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { verifyChallenge } from '../../../shared/trust/challenge.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { MockNodeStore } from '../../../test/support/fakes/mock-node-store.ts';
import { AgentHarness, configuration, reasonOf } from '../../../test/support/harnesses/agent-harness.ts';
import { SiteKeys } from '../../../test/support/site-keys.ts';
import { enableProvisioning, withProvisioningForced } from './force-provisioning.ts';
import { type MisbehaviourKind, misbehaviours } from './misbehaviour.ts';
import { type PersonaName, personaOf } from './persona.ts';
import { withPersona } from './persona-agent.ts';

const provisioned = { 'plugin.choria.server.provision': 'false' };
const nonce = randomBytes(32);

let harness: AgentHarness;
let plainAgent: Agent;

beforeEach(async () => {
  harness = new AgentHarness();
  plainAgent = await harness.boot();
});

function agentWith(name: PersonaName, ordinal = 0): ServedAgent {
  return withPersona(plainAgent, personaOf(name, ordinal));
}

function lyingAgent(kind: MisbehaviourKind): ServedAgent {
  return agentWith(
    'lying',
    misbehaviours.findIndex((misbehaviour) => misbehaviour.kind === kind),
  );
}

/** Configures the agent. Returns the committed digest and the digest that was sent. */
async function committedAndSent(agent: ServedAgent): Promise<[string | undefined, string]> {
  const run = harness.newRun();
  const sent = configuration(1, provisioned);
  await agent.configure(harness.callOf(run), sent);
  const record = await agent.getRunStatus(harness.callOf(run), run.runId);
  expect(record?.stage).toBe('CONFIGURED');
  return [record?.configurationDigest, sent.digest];
}

test('does not decorate personas that leave calls unchanged', () => {
  for (const name of ['healthy', 'slow', 'dead', 'flapping', 'cloned', 'ageing'] as const) {
    expect(agentWith(name)).toBe(plainAgent);
  }
});

test('a lying node behaves normally apart from its misbehaviour', async () => {
  const agent = lyingAgent('short-key');
  expect(agent.identify()).toEqual(plainAgent.identify());
  expect(await agent.getInventory(harness.callOf(harness.newRun()))).toMatchObject({ version: '1.0' });
  const misaddressed = harness.callOf(harness.newRun(), { identity: 'other' });
  expect(await reasonOf(agent.generateEd25519Key(misaddressed, nonce))).toBe('IDENTITY_MISMATCH');
});

describe('a lying node', () => {
  test('signs the wrong challenge', async () => {
    const run = harness.newRun();
    const { publicKey, signature } = await lyingAgent('wrong-signature').generateEd25519Key(
      harness.callOf(run),
      nonce,
    );
    const challenge = { identity: harness.identity, runId: run.runId, nonce };
    expect([publicKey.length, signature.length]).toEqual([32, 64]);
    expect(verifyChallenge(challenge, publicKey, signature)).toBe(false);
  });

  test('returns a key that is too short', async () => {
    const { publicKey } = await lyingAgent('short-key').generateEd25519Key(
      harness.callOf(harness.newRun()),
      nonce,
    );
    expect(publicKey).toHaveLength(31);
  });

  test('returns a token with the same claims but an invalid signature', async () => {
    const keys = new SiteKeys();
    const now = Math.floor(Date.now() / 1000);
    const text = await keys.token(now);
    plainAgent = await harness.boot(undefined, { token: new Secret(text) });
    const { token } = await lyingAgent('foreign-token').getJwt(harness.callOf(harness.newRun()));
    expect(token?.reveal().split('.')[1]).toBe(text.split('.')[1]);
    await expect(keys.verifier().verify(text, now)).resolves.toBeDefined();
    await expect(keys.verifier().verify(token?.reveal() ?? text, now)).rejects.toMatchObject({
      name: 'TrustError',
    });
  });

  test('requests a certificate for a different name', async () => {
    const names = { country: '', locality: '', organization: '', organizationalUnit: '', province: '' };
    const subject = { commonName: harness.identity, ...names };
    const { csrPem } = await lyingAgent('foreign-request').generateCsr(
      harness.callOf(harness.newRun()),
      subject,
    );
    const der = Buffer.from(csrPem.replaceAll(/-----.*-----/g, ''), 'base64').toString('latin1');
    expect([der.includes('other-node'), der.includes(harness.identity)]).toEqual([true, false]);
  });

  test('accepts Restart but keeps running', async () => {
    const agent = lyingAgent('no-restart');
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1, provisioned));
    expect(await agent.restart(harness.callOf(run), 1_000)).toBe(1_000);
    expect(harness.stops).toEqual([]);
    expect(agent.identify()).toMatchObject({ provisioning: true });
    expect(await reasonOf(agent.restart(harness.callOf(run, { boot: 'another' }), 0))).toBe('REBOOTED');
  });

  const withWrongDigest = ['wrong-digest', 'wrong-signature', 'short-key', 'foreign-request'] as const;
  test.each(withWrongDigest)('with %s commits a wrong digest', async (kind) => {
    const [committed, sent] = await committedAndSent(lyingAgent(kind));
    expect(committed).not.toBe(sent);
    expect((await harness.onDisk()).status).toBe('COMMITTED');
  });

  test.each(['garbage', 'no-restart'] as const)('with %s commits the correct digest', async (kind) => {
    const [committed, sent] = await committedAndSent(lyingAgent(kind));
    expect(committed).toBe(sent);
  });
});

describe('a looping node', () => {
  test('refuses to restart with any configuration', async () => {
    const agent = agentWith('looping', 0);
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1, provisioned));
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('PROVISIONING_ENABLED');
    await expect(plainAgent.getRunStatus(harness.callOf(run), run.runId)).resolves.toMatchObject({
      configurationDigest: configuration(1).digest,
    });
  });

  test('or restarts and comes back in provisioning mode', async () => {
    const agent = agentWith('looping', 1);
    expect(agent).toBe(plainAgent);
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1, provisioned));
    await agent.restart(harness.callOf(run), 0);
    await plainAgent.stop();
    const { identity, directory } = harness;
    const files = withProvisioningForced(harness.files);
    const store = new MockNodeStore({ identity, directory, files, disk: new Semaphore(1) });
    expect(await store.start(false, 0)).toMatchObject({ provisioning: true });
    expect((await harness.onDisk()).settings.get('plugin.choria.server.provision')).toBe('false');
  });

  test('does both if it receives only files, as from a profile', async () => {
    const files = [{ path: 'motd', content: Buffer.from('hello'), mode: undefined, owner: '', group: '' }];
    const onlyFiles = (number: number) => ({ ...configuration(number), configurationJson: '{}', files });
    const [refusing, run] = [agentWith('looping', 0), harness.newRun()];
    await refusing.configure(harness.callOf(run), onlyFiles(1));
    await expect(refusing.restart(harness.callOf(run), 0)).rejects.toMatchObject({
      refusal: { reason: 'PROVISIONING_ENABLED' },
    });

    await plainAgent.configure(harness.callOf(run), onlyFiles(2));
    await plainAgent.restart(harness.callOf(run), 0);
    await plainAgent.stop();
    const { identity, directory } = harness;
    const forced = withProvisioningForced(harness.files);
    const store = new MockNodeStore({ identity, directory, files: forced, disk: new Semaphore(1) });
    expect(await store.start(false, 0)).toMatchObject({ provisioning: true });
  });

  test.each(['', '[]', '{}', 'null', '"a"'])('leaves %j for the agent to refuse', (text) => {
    expect(enableProvisioning(text)).toBe(text);
  });
});
