import { expect, it, vi } from 'vitest';
import { quietSite, watchOf } from '../../../../test/support/diagnosis.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { oneProfile } from '../../../../test/support/profiles.ts';
import { parseQuery } from '../../api/cluster/surveys.ts';
import type { NodeSelection } from '../../model/node-selection.ts';
import { partitionCount, partitionOf } from '../../model/partition.ts';
import { MemoryRecordStore } from '../../state/store/local/memory-record-store.ts';
import { SiteWatch } from '../diagnosis/site-watch.ts';
import type { PeerFailure } from './coverage.ts';
import { HealthCache } from './health-cache.ts';
import type { Query, Survey } from './own-nodes.ts';
import { type Completeness, NodeSelector } from './selector.ts';
import { mergeSummaries } from './summary.ts';

const partitions = Array.from({ length: partitionCount }, (_, index) => index);
const selection = { exclude: ['z'] };
const peer: Survey = {
  partitions: partitions.slice(1),
  revision: '',
  usedProfiles: [],
  records: [nodeRecord('a')],
  writes: 'CURRENT',
};

/** This member owns the node b, in one partition. Each survey gets the next answer, and then the last one again. */
function memberWith(...answers: (Survey | PeerFailure)[]) {
  const clock = new FakeClock();
  const records = Object.assign(new MemoryRecordStore(), {
    get: (name: string) => (name === 'b' ? nodeRecord('b') : undefined),
    all: () => [nodeRecord('b')].values(),
    size: 1,
    partitions: [0],
    flush: vi.fn(async () => {}),
    writeError: undefined as string | undefined,
    storeError: undefined as string | undefined,
    isWriteDelayed: false,
  });
  const surveyPeers = vi.fn(async () => (answers.length > 1 ? answers.splice(0, 1) : answers));
  const log = { logId: 'log', sequence: 7 };
  const logPosition = () => ({ ...log });
  const site = watchOf(clock);
  const health = new HealthCache({ records, site, clock });
  const selector = new NodeSelector({ records, site, health, clock, surveyPeers, logPosition });
  const list = async (selected: NodeSelection = selection, completeness?: Completeness) => {
    const result = Promise.allSettled([selector.list(selected, '', 10, completeness)]);
    await clock.advance(10_000);
    return (await result)[0];
  };
  const beginSnapshot = async () => {
    const result = Promise.allSettled([selector.beginSnapshot()]);
    await clock.advance(10_000);
    return (await result)[0];
  };
  return { selector, surveyPeers, records, log, list, beginSnapshot };
}

it("merges the members' nodes in order", async () => {
  expect(await memberWith(peer).list()).toMatchObject({ value: [{ identity: 'a' }, { identity: 'b' }] });
});

it.each([
  ['no member', undefined, 'CURRENT' as const, ['stored']],
  ['this member', 'timeout', 'CURRENT' as const, ['a', 'b']],
  ['another member', undefined, 'FAILING' as const, ['a', 'b']],
])('lists and counts the current records if %s fails to write them', async (_, own, other, expected) => {
  const summary = {
    ...mergeSummaries([]),
    cells: [{ state: 'CONFIRMED', reason: '', profile: '', health: 'WELL', count: 1 } as const],
  };
  const { selector, records } = memberWith({ ...peer, summary, writes: other });
  await records.write({ records: [nodeRecord('stored')], position: { logId: '', sequence: 0 }, partitions });
  records.storeError = own;
  const order = { key: 'state', descending: false } as const;
  for (const listed of [await selector.list({}, '', 9), await selector.listSorted({}, order, undefined, 9)])
    expect(listed.map(({ identity }) => identity).sort()).toEqual(expected);
  expect((await selector.count({})).reduce((sum, { count }) => sum + count, 0)).toBe(expected.length);
});

it('refuses a list if the store lacks changes and a member does not answer', async () => {
  const { records, list } = memberWith({ message: 'member m does not answer', isTooOld: false });
  expect(await list({})).toMatchObject({ value: [] });
  records.storeError = 'timeout';
  expect(await list({})).toMatchObject({
    reason: { message: expect.stringContaining('lacks recent changes') },
  });
});

it('does not return to the store just because the member that failed to write has stopped answering', async () => {
  const failing = { ...peer, writes: 'FAILING' } as const;
  const { list, surveyPeers } = memberWith(failing);
  expect(await list({})).toMatchObject({ value: { length: 2 } });
  surveyPeers.mockResolvedValue([{ message: 'member m does not answer', isTooOld: false }]);
  expect(await list({})).toMatchObject({ reason: { reason: 'MEMBER_UNREACHABLE' } });
  surveyPeers.mockResolvedValue([peer]);
  expect(await list({})).toMatchObject({ value: [] });
});

const silent = { message: 'member m does not answer', isTooOld: false };
const delayed = { ...peer, writes: 'DELAYED' } as const;
const tooOld = { ...silent, isTooOld: true };
const unowned = { ...peer, partitions: partitions.slice(2) };

it.each([
  ['all writes keep up', false, [peer], ['stored'], undefined],
  ['its own write is delayed', true, [peer], ['a', 'b'], undefined],
  ["another member's write is delayed", false, [delayed], ['a', 'b'], undefined],
  ['a partition changes its owner', false, [unowned, peer], ['stored'], undefined],
  ['a partition stays without an owner', false, [unowned], ['stored'], [0, ...unowned.partitions]],
  ['a member cannot evaluate the query', false, [tooOld], ['stored'], [0]],
  ['a member does not answer', false, [silent], ['stored'], [0]],
  ['a member does not answer and its own write is delayed', true, [silent], ['stored'], []],
])(
  'lists current records, or says which are current, if %s',
  async (_, isDelayed, answers, names, current) => {
    const { list, records } = memberWith(...answers);
    await records.write({
      records: [nodeRecord('stored')],
      position: { logId: '', sequence: 0 },
      partitions,
    });
    records.isWriteDelayed = isDelayed;
    const completeness: Completeness = {};
    expect(await list({}, completeness)).toMatchObject({ value: names.map((identity) => ({ identity })) });
    expect(completeness.staleness?.currentPartitions).toEqual(current && new Set(current));
  },
);

it.each([
  [['b'], undefined],
  [['a', 'b'], silent.message],
])('reports a silent member for the nodes %j only if it may own one', async (identities, why) => {
  const { list, records } = memberWith(silent);
  records.partitions = [partitionOf('b')];
  const completeness: Completeness = {};
  await list({ identities }, completeness);
  expect(completeness.staleness?.why).toBe(why);
});

it('waits for a handover of partitions', async () => {
  const moving = { ...peer, partitions: partitions.slice(2), records: [] };
  expect(await memberWith(moving, peer).list()).toMatchObject({ value: { length: 2 } });
});

it.each([
  ['is too old', { message: 'member m runs an older release', isTooOld: true }, 'MEMBER_TOO_OLD'],
  ['does not answer', { message: 'member m does not answer', isTooOld: false }, 'MEMBER_UNREACHABLE'],
  ['claims the same partition', { ...peer, partitions }, 'MEMBER_UNREACHABLE'],
])('refuses a filter if a member %s', async (_, answer, reason) => {
  expect(await memberWith(answer).list()).toMatchObject({ reason: { reason } });
});

it.each([
  [1, 2_000],
  [250_000, 7_000],
  [1_000_000, 8_000],
])('gives the other members time to count %i nodes each', async (size, timeoutMs) => {
  const { selector, surveyPeers, records } = memberWith(peer);
  records.size = size;
  await selector.summarise({});
  expect(surveyPeers).toHaveBeenCalledWith({ selection: {} }, timeoutMs);
});

it('counts its own nodes without a filter, and names the member that is missing', async () => {
  const { selector } = memberWith({ message: 'member m does not answer', isTooOld: false });
  expect(await selector.summarise({})).toMatchObject({
    cells: [{ count: 1 }],
    unavailable: ['member m does not answer'],
  });
});

it('gives a snapshot the position from before its records are written', async () => {
  const { records, log, beginSnapshot } = memberWith(peer);
  records.flush.mockImplementation(async () => {
    log.sequence += 1;
  });
  expect(await beginSnapshot()).toMatchObject({ value: { logId: 'log', sequence: 7 } });
  expect(records.flush).toHaveBeenCalledOnce();
});

it.each([
  ['is too old', { message: 'member m runs an older release', isTooOld: true }, /older release/],
  ['does not answer', { message: 'member m does not answer', isTooOld: false }, /does not answer/],
  ['cannot write its records', { ...peer, writeError: 'permission denied' }, /permission denied/],
])('refuses a snapshot if a member %s', async (_, answer, message) => {
  const reason = { message: expect.stringMatching(message) };
  expect(await memberWith(answer).beginSnapshot()).toMatchObject({ reason });
});

it('refuses a snapshot while its own write hangs', async () => {
  const { records, beginSnapshot } = memberWith(peer);
  records.flush.mockImplementation(() => new Promise(() => {}));
  expect(await beginSnapshot()).toMatchObject({ reason: { name: 'StoreError' } });
});

it("asks the owners which listed nodes are being checked, until the store has the node's new condition", async () => {
  const setWith = (csv: string) =>
    setOf({
      'profiles.yaml': `${oneProfile('files: [{ path: f, content: "{{ data.x }}" }]')}data: csv`,
      csv,
    });
  const owner = await assessedSite(await setWith('identity,x\na,1\nc,1'));
  for (const name of 'ac') await owner.deliver(name);
  await owner.settle();
  const surveyPeers = async (query: Query) => [
    { message: 'member m runs an older release', isTooOld: true },
    await owner.nodes.surveyOwnNodes(parseQuery(JSON.stringify(query))),
  ];
  const { records, log } = memberWith();
  const selector = new NodeSelector({
    ...owner,
    assessor: () => owner.assessor,
    records,
    surveyPeers,
    logPosition: () => log,
  });
  const stored = [...owner.records.all()];
  owner.profiles.current = await setWith('identity,x\na,2\nc,1');
  owner.evaluator.assess.mockRejectedValue(new Error('the store is down'));
  await owner.settle();
  expect([...(await selector.staleElsewhere(stored))]).toEqual(['a']);
  owner.evaluator.assess.mockReset();
  await owner.settle();
  expect([...(await selector.staleElsewhere(stored))]).toEqual(['a']);
  expect([...(await selector.staleElsewhere([...owner.records.all()]))]).toEqual([]);
});

it('reports a selection by finding as incomplete while the rollouts cannot be read, or are slow', async () => {
  const clock = new FakeClock();
  const loadRollouts = vi.fn(async () => quietSite);
  const listRefusals = async () => ({ refusals: [], unavailable: [] }) as never;
  const no = () => false;
  const site = new SiteWatch({
    listRefusals,
    loadRollouts,
    areProfilesInvalid: no,
    isEnrolmentClosed: no,
    isPaused: no,
    clock,
  });
  const records = Object.assign(memberWith().records, { partitions });
  const health = new HealthCache({ records, site, clock });
  const selector = new NodeSelector({
    records,
    site,
    health,
    clock,
    logPosition: () => ({ logId: '', sequence: 0 }),
  });
  const unassessed = async (filter: NodeSelection = { findings: ['UPDATE_MISSED'] }) => {
    const completeness: Completeness = {};
    await clock.advance(5_000);
    await Promise.all([selector.list(filter, '', 10, completeness), clock.advance(2_000)]);
    return completeness.unassessed;
  };
  expect(await unassessed()).toBeUndefined();
  loadRollouts.mockRejectedValue(new Error('no database'));
  expect([await unassessed(), await unassessed(selection)]).toEqual([1, undefined]);
  loadRollouts.mockResolvedValue(quietSite);
  expect(await unassessed()).toBeUndefined();
  loadRollouts.mockReturnValue(new Promise(() => {}));
  expect(await unassessed()).toBe(1);
});
