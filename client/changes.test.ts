import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { NodeFilter } from '../shared/gen/slipway/provisioner/v1/fleet.ts';
import { RpcError } from '../shared/grpc/errors.ts';
import { type ChangeCalls, Changes } from './changes.ts';
import { SettingsError } from './settings-error.ts';
import { SlipwayError, type StatusCode } from './slipway-error.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: async () => {} }));

const files = { files: { 'profiles.yaml': 'profiles: []' } };
const change = { id: 'c1', active: false };
const refusal = (code: StatusCode, reason = '') =>
  new SlipwayError(code, 'refused', { reason, cause: new RpcError(status[code], 'refused', { reason }) });
const lost = refusal('UNAVAILABLE');
const unknownCandidate = refusal('FAILED_PRECONDITION', 'CANDIDATE_UNKNOWN');
const notFound = refusal('NOT_FOUND', 'CHANGE_NOT_FOUND');

/** Each RPC gives its replies in turn, and then repeats the last one. */
function scripted(script: Readonly<Record<string, readonly object[]>>) {
  const replies: Readonly<Record<string, readonly object[]>> = {
    ProposeRevision: ['b1', 'b2'].map((base) => ({ id: 'r1', base })),
    ...script,
  };
  const requests: Record<string, Record<string, unknown>[]> = {};
  const warnings: string[] = [];
  const call = async ({ path }: { path: string }, request: Record<string, unknown>) => {
    const name = path.slice(path.lastIndexOf('/') + 1);
    requests[name] = [...(requests[name] ?? []), request];
    const reply = replies[name]?.slice(0, requests[name].length).at(-1);
    if (reply instanceof Error) throw reply;
    return reply;
  };
  const changes = new Changes({
    call: call as ChangeCalls['call'],
    nodeFilter: (filter) => NodeFilter.create(filter),
    assessed: () => call({ path: 'GetFleetHealth' }, {}),
    warn: (message) => warnings.push(message),
    shortTimeoutMs: 50,
    longTimeoutMs: 1,
    closed: new AbortController().signal,
  });
  return { changes, requests, warnings };
}

test('proposes the files, and applies them with the options and the reviewed base', async () => {
  const { changes, requests } = scripted({ ApplyChange: [{ change }] });
  const options = { commit: 'ab', base: 'b0', wait: 2_000, undoOnFailure: true, filter: { match: 'web-*' } };
  expect(await changes.apply(files, options)).toEqual(change);
  expect(requests).toMatchObject({
    ProposeRevision: [{ files: { profilesFile: 'profiles.yaml', files: [{ path: 'profiles.yaml' }] } }],
    ApplyChange: [
      {
        revision: 'r1',
        base: 'b0',
        commit: 'ab',
        options: { wait: { seconds: 2n }, undoOnFailure: true, filter: { match: 'web-*' }, undo: '' },
      },
    ],
  });
});

test('sends the title, the author and the reviewed nodes', async () => {
  const { changes, requests } = scripted({ ApplyChange: [{ change }] });
  const options = {
    title: 'Greet',
    author: 'Ann',
    reviewed: { identities: ['web-1'], plannedAt: new Date(1) },
  };
  await changes.apply(files, options);
  expect(requests.ApplyChange).toMatchObject([options]);
});

test('does not send a change again that the provisioner has stored during an outage', async () => {
  const { changes, requests } = scripted({ ApplyChange: [lost], GetChange: [lost, { change }] });
  expect(await changes.apply(files, {})).toEqual(change);
  expect(requests.ApplyChange).toHaveLength(1);
});

test("undoes a change by its full ID, with the earlier revision's commit", async () => {
  const proposed = { proposal: { id: 'r0', base: 'b1' }, change: { id: 'c0-full' }, commit: 'cd' };
  const { changes, requests } = scripted({ ProposeUndo: [proposed], ApplyChange: [{ change }] });
  await changes.apply({ undo: 'c0' }, {});
  expect(requests.ApplyChange).toMatchObject([
    { revision: 'r0', commit: 'cd', options: { undo: 'c0-full' } },
  ]);
});

test.each([
  [{}, { batchSize: 10, batchPercent: 5, wait: { seconds: 1_800n } }],
  [
    { batchSize: 2, wait: 1_000 },
    { batchSize: 2, batchPercent: 0, wait: { seconds: 1n } },
  ],
])('gives an undo the pace of its change, unless %j sets another', async (given, options) => {
  const proposed = {
    proposal: { id: 'r0' },
    defaults: { batchSize: 10, batchPercent: 5, wait: { seconds: 1_800n } },
  };
  const { changes, requests } = scripted({ ProposeUndo: [proposed], ApplyChange: [{ change }] });
  await changes.apply({ undo: 'c0' }, given);
  expect(requests.ApplyChange).toMatchObject([{ options }]);
});

test('waits for the assessment only before it selects by health or finding', async () => {
  const stalled = refusal('UNAVAILABLE', 'ASSESSMENT_STALLED');
  const { changes } = scripted({ GetFleetHealth: [stalled], ApplyChange: [{ change }] });
  await expect(changes.apply(files, { filter: { findings: ['OUTDATED'] } })).rejects.toBe(stalled);
  expect(await changes.apply(files, { filter: { match: 'web-*' } })).toEqual(change);
});

test('repeats the same request after a lost reply or a lost candidate', async () => {
  const { changes, requests } = scripted({
    ApplyChange: [lost, unknownCandidate, { change }],
    GetChange: [notFound],
  });
  expect(await changes.apply(files, {})).toEqual(change);
  expect(requests.ProposeRevision).toHaveLength(2);
  expect(requests.ApplyChange).toEqual(Array(3).fill({ ...requests.ApplyChange?.[0], base: 'b1' }));
});

test.each([refusal('ABORTED', 'REVISION_CHANGED'), unknownCandidate])(
  'passes on a refusal with $reason',
  async (error) => {
    await expect(scripted({ ApplyChange: [error] }).changes.apply(files, {})).rejects.toBe(error);
  },
);

test('looks the change up if the retry of a lost reply is refused', async () => {
  const changed = refusal('ABORTED', 'REVISION_CHANGED');
  const applied = scripted({ ApplyChange: [lost, changed], GetChange: [notFound, { change }] });
  expect(await applied.changes.apply(files, {})).toEqual(change);
  const absent = scripted({ ApplyChange: [lost, changed], GetChange: [notFound] });
  await expect(absent.changes.apply(files, {})).rejects.toBe(changed);
});

test.each([lost, notFound])(
  'names the change if every reply is lost, and its lookup gives $code',
  async (error) => {
    const { changes, requests } = scripted({ ApplyChange: [lost], GetChange: [error] });
    const failure = await changes.apply(files, {}).catch((each: unknown) => each);
    const id = String(requests.ApplyChange?.[0]?.id);
    expect(failure).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining(id) });
  },
);

test.each([
  [{ files: 'profiles.yaml' }, {}],
  [{ files: { 'profiles.yaml': 1 } }, {}],
  [files, { skipped: 'web-1' }],
  [files, { wait: '5m' }],
  [files, { title: 1 }],
  [files, { reviewed: ['web-1'] }],
  [files, { reviewed: { identities: [] } }],
])('refuses %j with %j before any call', async (source, options) => {
  const { changes, requests } = scripted({});
  await expect(changes.apply(source as typeof files, options as object)).rejects.toThrow(SettingsError);
  expect(requests).toEqual({});
});

test('continues a review at the same page after a lost candidate', async () => {
  const page = (nextPageToken: string) => ({ plan: { nextPageToken } });
  const { changes, requests } = scripted({ PlanChange: [page('next'), unknownCandidate, page('')] });
  const bases: string[] = [];
  for await (const { proposal } of changes.review(files, {})) bases.push(proposal.base);
  expect(bases).toEqual(['b1', 'b1']);
  expect(requests.PlanChange?.map(({ pageToken }) => pageToken)).toEqual(['', 'next', 'next']);
});

test('waits through an outage, with one warning, until the change has ended', async () => {
  const active = { change: { ...change, active: true } };
  const { changes, requests, warnings } = scripted({ GetChange: [active, lost, lost, { change }] });
  expect(await changes.wait('r1', undefined)).toEqual(change);
  expect(requests.GetChange?.map(({ id }) => id)).toEqual(['r1', 'c1', 'c1', 'c1']);
  expect(warnings).toHaveLength(1);
});

test('stops waiting for an unknown change, and if the signal is aborted', async () => {
  const { changes } = scripted({ GetChange: [notFound] });
  await expect(changes.wait('c1', undefined)).rejects.toBe(notFound);
  await expect(changes.wait('c1', AbortSignal.abort())).rejects.toMatchObject({ code: 'CANCELLED' });
});
