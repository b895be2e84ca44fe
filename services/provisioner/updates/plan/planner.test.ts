import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { type Clock, sleep, systemClock } from '../../../../shared/async/clock.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import { watchOf } from '../../../../test/support/diagnosis.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { inputFor, memoryDeliveries } from '../../../../test/support/plans.ts';
import { loaded, oneProfile } from '../../../../test/support/profiles.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { ProfileHelper } from '../../content/profiles/profile-helper.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { TpmPolicy } from '../../model/tpm.ts';
import { Planner, type PlanRequest } from './planner.ts';

const runId = 'run' as RunId;
const signal = new AbortController().signal;
const features = { jwt: true, ed25519: true, pki: false, upgrades: true, files: true };
const oneFile = 'files: [{ path: a, content: one }]';
const noMatch = oneProfile(oneFile).replace('"*"', 'nobody');

/** The helper returns the same file as the first profiles do. */
async function setUp({
  dryRun = false,
  optional = false,
  clock = systemClock as Clock,
  tpms = undefined as TpmPolicy | undefined,
} = {}) {
  const { deliveries, keyedStore, records } = memoryDeliveries();
  const helperReply = { files: [{ path: 'a', content: 'one' }] };
  const parse = (reply: object) => parseReply(JSON.stringify(reply), { filesEnabled: true });
  const profiles = {
    current: (await loaded(oneProfile(oneFile))).set,
    get status() {
      return { revision: this.current.revision, problem: '', profiles: 1, dataRows: 0, loadedAt: 0 };
    },
    awaitReload: async () => {},
  };
  const siteHelper = {
    inputs: [] as unknown[],
    answer: async (_signal: AbortSignal): Promise<object> => ({ ...helperReply, certificate: 'placeholder' }),
    ask: () => Promise.reject(new Error('a plan must not make a real call')),
    async dryRun(input: Buffer, aborted: AbortSignal) {
      this.inputs.push(JSON.parse(input.toString()));
      const verdict = { kind: 'REPLY', reply: parse(await this.answer(aborted)), text: '' } as const;
      return { verdict, exitCode: 0, stderr: '', durationMs: 0 };
    },
  };
  const planner = new Planner({
    lastInput: () => undefined,
    config: { features, node_keys: 'optional', helper_dry_run: dryRun, upgrades_optional: optional },
    trust: { enrolment: { serverJwtValidityMs: 3_600_000 }, tpms },
    helper: new ProfileHelper({ profiles, helper: siteHelper, labelsOf: () => ({}), clock }),
    nodes: records,
    site: watchOf(clock),
    ...{ deliveries, keyedStore, profiles, siteHelper, clock },
  });
  const add = async (
    name: string,
    over: Partial<NodeRecord> = {},
    facts: object = {},
    digestKey?: string,
  ) => {
    const delivery = await deliveries.describe(runId, inputFor(name, facts), parse(helperReply));
    await deliveries.store(
      identity(name),
      { ...delivery, profile: over.profile ?? delivery.profile, digestKey: digestKey ?? delivery.digestKey },
      undefined,
    );
    const record = nodeRecord(name, { state: 'CONFIRMED', confirmed: { at: 0, runId }, ...over });
    await records.write({ records: [record], position: { logId: '', sequence: 0 }, partitions: [] });
  };
  const edit = async (yaml: string) => {
    profiles.current = (await loaded(yaml)).set;
  };
  const page = (request: Partial<PlanRequest> = {}) =>
    planner.page({ filter: {}, after: '', limit: 100, timeoutMs: 600_000, ...request }, signal);
  return { add, edit, page, siteHelper, keyedStore };
}

/** Time passes only if a test moves it, but timers are real. */
function steppedClock() {
  const clock = { ...systemClock, elapsed: 0, monotonic: () => clock.elapsed };
  return clock;
}

test.each<[string[], object]>([
  [[oneFile, 'msg: other'], { result: 'UNCHANGED', added: [], changed: [], removed: [] }],
  [['files: [{ path: a, content: "{{ labels.word }}" }]'], { result: 'UNCHANGED' }],
  [['files: [{ path: a, content: "{{ facts.word }}" }]'], { result: 'CHANGED', changed: ['a'] }],
  [['files: [{ path: b, content: one }]'], { result: 'CHANGED', added: ['b'], removed: ['a'] }],
  [['files: [{ path: a, content: "{{ facts.none }}" }]'], { result: 'FAILED', reason: 'PROFILE_FAILED' }],
  [[oneFile, 'server_claims: { exp: 5 }'], { result: 'FAILED', reason: 'SERVER_CLAIMS_EXPIRED' }],
  [['configuration: { plugin.choria.server.provision: true }'], { reason: 'PROVISIONING_ENABLED' }],
  [['shutdown: bye'], { result: 'FAILED', reason: 'NOT_UPDATABLE' }],
  [[oneFile, 'upgrade: 1.0.0'], { result: 'FAILED', reason: 'NOT_UPDATABLE' }],
  [[oneFile, 'upgrade: 2.0.0'], { result: 'UNCHANGED' }],
  [[oneFile], { result: 'UNCHANGED', previousProfile: '' }],
  [['defer: later'], { result: 'DEFERRED', message: 'later' }],
  [['refuse: sold'], { result: 'REFUSED', reason: 'NODE_REFUSED', message: 'sold' }],
  [['refuse: "{{ facts.none }}"'], { result: 'REFUSED' }],
  [['refuse: sold', 'files: [{ path: a, content: "{{ facts.none }}" }]'], { result: 'REFUSED' }],
])('a profile with %j gives %j, and nothing is written', async (lines, expected) => {
  const { add, edit, page, keyedStore } = await setUp();
  await add('n1', { labels: { word: 'one' }, version: '2.0.0' }, { word: 'two' });
  await edit(oneProfile(...lines));
  const before = keyedStore.contents();
  expect((await page()).nodes).toMatchObject([{ identity: 'n1', profile: 'p', ...expected }]);
  expect(keyedStore.contents()).toEqual(before);
});

test("matches on the TPM in the node's binding, which may be newer than its delivery", async () => {
  const { add, edit, page, keyedStore } = await setUp({ tpms: { covers: () => true, hashOf: () => 'ab' } });
  await add('n1');
  await keyedStore.put(
    'bindings',
    'n1',
    { changedAt: 1, tpm: { ekSha256: 'ab', certified: true } },
    { ifVersion: null },
  );
  await edit(oneProfile(oneFile).replace('identity: "*"', 'tpm: { ek_sha256: ab }'));
  expect((await page()).nodes).toMatchObject([{ profile: 'p', result: 'UNCHANGED' }]);
});

test('ignores an upgrade if upgrades are optional', async () => {
  const { add, edit, page } = await setUp({ optional: true });
  await add('n1');
  await edit(oneProfile(oneFile, 'upgrade: 2.0.0'));
  expect((await page()).nodes).toMatchObject([{ result: 'UNCHANGED' }]);
});

test('gives the reason why a node is unknown, and leaves out nodes that are not confirmed', async () => {
  const { add, page } = await setUp({ clock: steppedClock() });
  await add('a', { updatedBy: 'other' as RunId });
  await add('b', {}, { noise: randomBytes(30_000).toString('hex') });
  await add('c', {}, {}, 'other');
  await add('c2', {}, {}, '');
  await add('d', { state: 'SHUT_DOWN', retiredAt: 1 });
  await add('e', { state: 'FAILED' });
  expect((await page()).nodes).toMatchObject(
    ['NO_DELIVERY', 'INPUT_TOO_LARGE', 'DIGEST_KEY_CHANGED', 'NO_DELIVERY'].map((reason) => ({
      result: 'UNKNOWN',
      reason,
    })),
  );
  expect(await page({ filter: { states: ['FAILED'] } })).toMatchObject({ nodes: [], isLast: true });
});

const awaitingInspection = {
  runId,
  configurationId: runId,
  source: 'FILES',
  credentials: [],
  modifiedPaths: [],
  modifiedCount: 0,
  awaitsInspection: true,
} as const;

test('names the profile of a node that awaits inspection', async () => {
  const { add, page } = await setUp();
  await add('n1', { profile: 'p', installation: awaitingInspection });
  expect((await page()).nodes).toMatchObject([{ reason: 'INSPECTION_PENDING', profile: 'p' }]);
});

test.each([
  ['SENT', '', { reason: 'UPDATE_UNCONFIRMED', repeatsFailure: false }],
  ['FAILED', 'CONFIRMATION_MISSED', { reason: 'UPDATE_UNANSWERED', repeatsFailure: true }],
  ['FAILED', 'ACTIVATION_FAILED', { repeatsFailure: true }],
] as const)(
  'shows the update (%s %s) of a node that is also unknown for another reason',
  async (state, reason, expected) => {
    const { add, page } = await setUp({ clock: steppedClock() });
    const request = { runId: 'next' as RunId, by: '', force: false, revision: '', deadline: 1 };
    const update = { ...request, state, reason, message: '', since: 1 };
    await add('a', { update, installation: awaitingInspection });
    await add('b', { update }, { noise: randomBytes(30_000).toString('hex') });
    await add('c', { update }, {}, 'other');
    await add('d', { update, updatedBy: 'other' as RunId });
    expect((await page()).nodes).toMatchObject(Array(4).fill({ result: 'UNKNOWN', ...expected }));
  },
);

test.each([
  [false, { result: 'UNKNOWN', reason: 'HELPER_NOT_CALLED' }, []],
  [true, { result: 'UNCHANGED' }, [{ identity: 'n1', dry_run: true, previous: { requested: true } }]],
])('with helper_dry_run %s, a node without a profile is %j', async (dryRun, expected, inputs) => {
  const { add, edit, page, siteHelper } = await setUp({ dryRun });
  await add('n1');
  await edit(noMatch);
  expect((await page()).nodes).toMatchObject([expected]);
  expect(siteHelper.inputs).toMatchObject(inputs);
});

test('ends a page at its limit, its duration, its size and a new revision', async () => {
  const clock = steppedClock();
  const { add, edit, page, siteHelper } = await setUp({ dryRun: true, clock });
  for (let n = 10; n < 40; n++) await add(`n${n}`);
  expect(await page({ after: 'n37', limit: 2 })).toMatchObject({ nodes: { length: 2 }, isLast: true });
  expect(await page({ limit: 2 })).toMatchObject({ nodes: { length: 2 }, isLast: false });
  await edit(noMatch);
  siteHelper.answer = async () => {
    clock.elapsed += 700;
    return { defer: true };
  };
  expect(await page()).toMatchObject({ nodes: { length: 3 }, isLast: false });
  const files = Array.from({ length: 200 }, (_, n) => ({ path: `${n}`.padEnd(240, 'x'), content: '' }));
  siteHelper.answer = async () => ({ files });
  expect(await page()).toMatchObject({ nodes: { length: 22 }, isLast: false });
  let calls = 0;
  siteHelper.answer = async () => {
    if (++calls === 3) await edit(oneProfile(oneFile));
    return { defer: true };
  };
  const first = await page();
  expect(first).toMatchObject({ nodes: { length: 2 }, isLast: false });
  expect((await page({ after: 'n11' })).revision).not.toBe(first.revision);
});

test('answers before the deadline if the helper hangs, and gives each node a whole deadline', async () => {
  let expire = () => {};
  const setTimer: Clock['setTimer'] = (_ms, callback) => {
    expire = callback;
    return { cancel: () => {} };
  };
  const { add, edit, page, siteHelper } = await setUp({
    dryRun: true,
    clock: { ...steppedClock(), setTimer },
  });
  for (const name of ['a', 'b']) await add(name);
  await edit(noMatch);
  siteHelper.answer = async (aborted) => {
    if (siteHelper.inputs.length > 1) {
      setImmediate(expire);
      await sleep(systemClock, 600_000, aborted);
    }
    return { defer: true };
  };
  expect(await page()).toMatchObject({ nodes: [{ result: 'DEFERRED' }], isLast: false });
  expect(await page({ after: 'a' })).toMatchObject({ nodes: [{ reason: 'PLAN_TIMEOUT' }], isLast: true });
});

test('defers a node whose match reads a missing fact, instead of moving it to the helper', async () => {
  const { add, edit, page, siteHelper } = await setUp({ dryRun: true });
  await add('n1', { profile: 'p' }, { missing_facts: ['disks'] });
  await edit(`profiles: [{ name: p, match: { facts: { disks: "*" } }, ${oneFile} }]`);
  expect((await page()).nodes).toMatchObject([{ result: 'DEFERRED', reason: 'FACTS_MISSING' }]);
  expect(siteHelper.inputs).toEqual([]);
});
