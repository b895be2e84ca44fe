import { expect, test } from 'vitest';
import { AgentHarness, reasonOf } from '../../../test/support/harnesses/agent-harness.ts';
import { proof } from '../../trust/proof.ts';
import { Secret } from '../../trust/secret.ts';
import { type CaPins, NodeKey } from '../state/node-key.ts';
import type { Caller } from './call.ts';
import { BootEnrolment } from './enrolment.ts';

const secret = 's3cret';
const siteCa = { caSha256: 'a'.repeat(64), caKeySha256: '' };

/** @param pins those of the node's token; without them, the node has no token and no secret */
async function boot(harness: AgentHarness, pins?: CaPins) {
  const { files, directory, identity } = harness;
  const key = await NodeKey.open(files, directory, identity);
  const enrolment = new BootEnrolment(key, '', pins);
  const agent = await harness.boot(pins && secret, { enrolment, token: pins && new Secret('a.b.c') });
  const call = (changes: Partial<Caller>, hasProof = false) => {
    const run = harness.newRun();
    const input = { secret, identity, runId: run.runId, challenge: harness.challenge, certificateSha256: '' };
    return harness.callOf(run, { proof: hasProof ? proof(input) : '', ...changes });
  };
  return {
    agent,
    key,
    call,
    ask: (...args: Parameters<typeof call>) => reasonOf(agent.getInventory(call(...args))),
  };
}

async function enrolled(): Promise<AgentHarness> {
  const harness = new AgentHarness();
  const { ask } = await boot(harness, siteCa);
  expect(await ask({ enrolment: 'bound' }, true)).toBe('done');
  return harness;
}

test('only a call that has a valid proof and announces it enrols the node', async () => {
  const { ask, key } = await boot(new AgentHarness(), siteCa);
  expect(await ask({ enrolment: 'bound' })).toBe('PROOF_INVALID');
  expect(await ask({}, true)).toBe('done');
  expect(key.enrolment).toBeUndefined();
  await ask({ enrolment: 'pending' }, true);
  expect(key.enrolment).toEqual({ ...siteCa, site: 'default', isBound: false });
  await ask({ enrolment: 'bound' });
  expect(key.enrolment?.isBound).toBe(true);
});

test('waives the proof only for the enrolled site', async () => {
  const { ask } = await boot(await enrolled(), siteCa);
  expect(await ask({ site: 'other', enrolment: 'bound' })).toBe('PROOF_INVALID');
  expect(await ask({})).toBe('done');
});

test('needs the proof again if a new token names another CA', async () => {
  const { ask } = await boot(await enrolled(), { ...siteCa, caSha256: 'b'.repeat(64) });
  expect(await ask({ enrolment: 'bound' })).toBe('PROOF_INVALID');
});

test('without a token, serves its own site and no other', async () => {
  const { agent, key, call, ask } = await boot(await enrolled());
  expect(await ask({ site: 'other', enrolment: 'bound' }, true)).toBe('PROOF_INVALID');
  expect(agent.identify().hasToken).toBe(true);
  expect(await agent.getJwt(call({ enrolment: 'pending' }))).toEqual({
    token: undefined,
    ecdhPublic: expect.any(Buffer),
  });
  expect(key.enrolment).toMatchObject(siteCa);
});

test('fails the call and keeps requiring the proof if the enrolment cannot be stored', async () => {
  const harness = new AgentHarness();
  const { ask } = await boot(harness, siteCa);
  harness.files.beforeWrite = () => Promise.reject(new Error('disk full'));
  expect(await ask({ enrolment: 'pending' }, true)).toContain('disk full');
  expect(await ask({})).toBe('PROOF_INVALID');
});
