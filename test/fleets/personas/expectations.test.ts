import { expect, test } from 'vitest';
import { type PersonaName, personaOf } from '../../../services/mock-node/personas/persona.ts';
import { newRunId, type RunId } from '../../../shared/model/identity.ts';
import type { NodeOnDisk } from '../../support/node-state/read-node-state.ts';
import { pendingExpectations, violationsOf } from './expectations.ts';
import { type FinishedRun, History, startOf } from './history.ts';
import type { Machine } from './machine.ts';
import { memoryProblems } from './memory.ts';
import { reconfigurationsOf } from './reconfigurations.ts';
import { columnOf } from './result-table.ts';

const runId = newRunId();
/** The ID of a run that started a minute earlier. */
const before = earlier(runId);

function earlier(id: RunId): RunId {
  const hex = (startOf(id) - 60_000).toString(16).padStart(12, '0');
  return `${hex.slice(0, 8)}-${hex.slice(8)}${id.slice(13)}` as RunId;
}

const untouched: NodeOnDisk = {
  identity: 'node-1',
  configurations: 0,
  runId: '',
  digest: '',
  status: 'NONE',
  stage: 'NONE',
  release: undefined,
  confirmed: false,
  runs: [],
  settings: new Map(),
  problems: [],
};

const committing = (id: RunId) =>
  ({ runId: id, stage: 'CONFIRMED', configurationDigest: 'd', updatedAt: 0 }) as const;

const up: Partial<NodeOnDisk> = {
  configurations: 1,
  runId,
  status: 'INSTALLED',
  stage: 'CONFIRMED',
  confirmed: true,
  runs: [committing(runId)],
};

function machine(name: PersonaName, disk: Partial<NodeOnDisk> = {}, folder = 'node-1'): Machine {
  return {
    name: folder,
    identity: 'node-1',
    persona: personaOf(name, 0),
    disk: { ...untouched, ...disk },
  };
}

function finished(id: RunId, over: Partial<FinishedRun> = {}): FinishedRun {
  const startedAt = startOf(id);
  return {
    runId: id,
    outcome: 'PROVISIONED',
    reason: '',
    message: '',
    unsettled: false,
    startedAt,
    endedAt: startedAt + 10,
    ...over,
  };
}

function historyWith(fill: (logged: ReturnType<History['of']>) => void): History {
  const history = new History();
  fill(history.of('node-1'));
  return history;
}

test('a healthy node is pending until both its disk and the log show a confirmation', () => {
  expect(pendingExpectations([machine('healthy')], new History())).toHaveLength(1);
  expect(pendingExpectations([machine('healthy', up)], new History())).toHaveLength(1);
  const history = historyWith((logged) => logged.confirmations.set(runId, [1]));
  expect(pendingExpectations([machine('healthy', up)], history)).toEqual([]);
  expect(violationsOf([machine('healthy', up)], history)).toEqual([]);
  expect(columnOf(machine('healthy', up), history)).toBe('CONFIRMED');
});

test('detects each kind of violation', () => {
  const violations = (fill: Parameters<typeof historyWith>[0], of: Machine) =>
    violationsOf([of], historyWith(fill));
  const nothing = () => {};
  expect(violations(nothing, machine('dead', { configurations: 1 }))).toHaveLength(1);
  expect(
    violations((each) => each.runs.push(finished(runId, { reason: 'RPC_FAILED' })), machine('dead')),
  ).toHaveLength(1);
  expect(violations(nothing, machine('lying', up))).toHaveLength(1);
  expect(violations((each) => each.confirmations.set(runId, [1]), machine('looping'))).toHaveLength(1);
  expect(violations((each) => each.confirmations.set(runId, [1, 2, 2]), machine('healthy', up))).toHaveLength(
    1,
  );
  expect(violations((each) => each.confirmations.set(before, [1]), machine('slow', up))).toHaveLength(1);
  expect(violations(nothing, machine('slow', { ...up, problems: ['server.conf differs'] }))).toHaveLength(1);
  expect(violations((each) => (each.loops = 1), machine('healthy', up))).toHaveLength(1);
  const conflict = { at: 0, address: '127.1.0.1:1', newcomerAddress: '127.1.0.2:1' };
  expect(violations((each) => each.conflicts.push(conflict), machine('flapping', up))).toHaveLength(1);
  const overlapping = [finished(before, { endedAt: startOf(runId) + 1 }), finished(runId)];
  expect(violations((each) => each.runs.push(...overlapping), machine('healthy', up))).toHaveLength(1);
});

test('reports a reconfiguration that has no known cause', () => {
  const again = machine('healthy', {
    ...up,
    configurations: 2,
    runs: [committing(before), committing(runId)],
  });
  const kill = (at: number) => ({ kind: 'KILL', service: 'provisioner', from: at, to: at + 1 }) as const;
  const emptyHistory = new History().of('node-1');
  expect(reconfigurationsOf(again, emptyHistory, [kill(startOf(before) - 10_000)]).problems).toHaveLength(1);
  expect(reconfigurationsOf(again, emptyHistory, [kill(startOf(before) + 10)])).toEqual({
    causes: ['KILLED'],
    problems: [],
  });
  const incomplete = historyWith((logged) => {
    logged.runs.push(
      finished(before, { outcome: 'FAILED', message: 'configured, but not restarted: UNAVAILABLE' }),
    );
  }).of('node-1');
  expect(reconfigurationsOf(again, incomplete, []).problems).toHaveLength(1);
  incomplete.injectedFaults.push({ at: startOf(before), rpc: 'restart', fault: 'hang' });
  expect(reconfigurationsOf(again, incomplete, [])).toEqual({ causes: ['FAULT_INJECTED'], problems: [] });
  expect(
    reconfigurationsOf({ ...again, disk: { ...again.disk, configurations: 3 } }, incomplete, []).problems,
  ).toHaveLength(1);
});

test('expects one machine of a cloned pair to be confirmed, and the other to be refused', () => {
  const pair = [machine('cloned', up), machine('cloned', {}, 'clone')];
  const history = historyWith((logged) => (logged.isKeyRefused = true));
  expect(pendingExpectations(pair, new History())).toHaveLength(2);
  expect([pendingExpectations(pair, history), violationsOf(pair, history)]).toEqual([[], []]);
  const both = [machine('cloned', up), machine('cloned', { configurations: 1 }, 'clone')];
  expect(violationsOf(both, history)).toHaveLength(2);
});

test('classifies a machine by its most frequent reason, and as UNREACHABLE only if there is no other', () => {
  const ended = (reason: string) => finished(newRunId(), { outcome: 'FAILED', reason });
  const columnAfter = (...reasons: string[]) =>
    columnOf(
      machine('lying'),
      historyWith((logged) => logged.runs.push(...reasons.map(ended))),
    );
  expect(columnAfter()).toBe('NOTHING');
  expect(columnAfter('UNREACHABLE')).toBe('UNREACHABLE');
  expect(columnAfter('UNREACHABLE', 'UNREACHABLE', 'TOKEN_INVALID')).toBe('TOKEN_INVALID');
  expect(columnAfter('RPC_FAILED', 'TOKEN_INVALID', 'RPC_FAILED')).toBe('RPC_FAILED');
});

test('applies the memory limits to the last process of each service', () => {
  const memory = {
    service: 'discovery',
    pid: 1,
    first: 110,
    peak: 900,
    last: 300,
    young: 32,
    minHeap: 75,
  } as const;
  expect(memoryProblems([memory], 1_000)).toEqual([]);
  expect(memoryProblems([{ ...memory, minHeap: 90 }], 1_000)).toEqual([
    'discovery: 90 MiB of heap exceeds the limit of 80 MiB',
  ]);
  expect(memoryProblems([{ ...memory, last: 301, minHeap: undefined }], 1_000)).toHaveLength(2);
  expect(memoryProblems([{ ...memory, last: 900 }, memory], 1_000)).toEqual([]);
});
