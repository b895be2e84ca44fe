import { expect, test } from 'vitest';
import type { Identity } from '../../../shared/model/identity.ts';
import type { CopiedDisk } from '../platform/copied-disk.ts';
import { waitForResult } from './wait.ts';

const accepted = { discovery: 'site:7410', type: 'STARTUP', time: '' };
const waiting = {
  identity: 'web-1',
  nodeKey: 'SHA256:k',
  mode: 'provisioning',
  files: [],
  lastReport: accepted,
};
const activating = { ...waiting, mode: 'activating', enrolled: true };
const configured = {
  ...waiting,
  mode: 'configured',
  files: ['/a', '/b'],
  lastReport: { ...accepted, type: 'PROVISIONED' },
};
const failed = (runId: string) => ({ ...waiting, activationFailure: { runId, message: `hook of ${runId}` } });
const refused = (reason?: string) => ({ ...waiting, lastReport: { ...accepted, error: 'no', reason } });
const approval = 'slipway identity approve web-1 SHA256:k';

/** The agent has each status for one poll, and keeps the last. */
async function follow(statuses: (object | undefined)[], requiresApproval = false, copy?: CopiedDisk) {
  const notices: string[] = [];
  let elapsedMs = 0;
  const outcome = await waitForResult({
    timeoutMs: 60_000,
    requiresApproval,
    readStatus: async () => (statuses.length > 1 ? statuses.shift() : statuses[0]) as never,
    readRefusedCopy: async () => copy,
    sleep: async (ms) => {
      elapsedMs += ms;
    },
    notify: (line) => notices.push(line),
  }).then(
    (text) => ({ text }),
    (error) => ({ error: error.message }),
  );
  return { ...outcome, notices, elapsedMs };
}

test('succeeds only when the site has accepted the confirmation', async () => {
  const unconfirmed = [
    { ...configured, lastReport: accepted },
    { ...configured, lastReport: refused().lastReport },
  ];
  expect(await follow([undefined, waiting, activating, ...unconfirmed, configured])).toEqual({
    text: 'web-1 is configured, with 2 files.\n',
    notices: [],
    elapsedMs: 2_500,
  });
});

test('fails early on a copied disk, unless the agent starts with a setting that accepts it', async () => {
  const copy: CopiedDisk = {
    of: 'web-1' as Identity,
    changed: ['MACHINE_ID', 'HOST_NAME'],
    acceptMachine: 'machine-0123456789ab',
  };
  expect(await follow([undefined], false, copy)).toMatchObject({
    error: expect.stringContaining('SLIPWAY_ACCEPT_MACHINE=machine-0123456789ab'),
    elapsedMs: 10_000,
  });
  expect(await follow([undefined, undefined, configured], false, copy)).toHaveProperty('text');
});

test('does not count the time of an activation', async () => {
  expect(await follow([...Array(1_000).fill(activating), configured])).toHaveProperty('text');
});

test("fails at once with the hook's output", async () => {
  expect(await follow([waiting, activating, failed('r1')])).toMatchObject({
    error: expect.stringContaining('hook of r1'),
    elapsedMs: 1_000,
  });
});

test('fails if the run has left a service with a problem', async () => {
  const serviceProblems = [{ name: 'shop', message: 'the hook of shop was interrupted' }];
  expect(await follow([activating, { ...configured, serviceProblems }])).toMatchObject({
    error: 'web-1 is configured, but a service needs attention: the hook of shop was interrupted',
  });
});

test.each([
  [configured, { text: expect.any(String) }],
  [failed('r2'), { error: expect.stringContaining('hook of r2'), elapsedMs: 1_000 }],
  [failed('r1'), { error: expect.stringContaining('hook of r1'), elapsedMs: 60_000 }],
])('after an earlier failure, waits for the next run (%#)', async (next, expected) => {
  expect(await follow([undefined, failed('r1'), next])).toMatchObject(expected);
});

test('prints the approval command once the site has the report, and only for a node that is not enrolled', async () => {
  expect(await follow([refused(), waiting], true)).toMatchObject({
    text: expect.stringContaining(approval),
    elapsedMs: 5_000,
  });
  expect(
    await follow([waiting, ...Array(20).fill({ ...waiting, enrolled: true }), configured], true),
  ).toMatchObject({
    text: expect.stringContaining('is configured'),
  });
});

test.each([
  ['KEY_MISMATCH', approval, 0],
  ['TOKEN_REVOKED', 'cannot report to site:7410: no', 0],
  ['RATE_LIMITED', 'cannot report to site:7410: no', 60_000],
  [undefined, 'cannot report to site:7410: no', 60_000],
])('fails after the refusal %s', async (reason, text, elapsedMs) => {
  expect(await follow([refused(reason)])).toMatchObject({ error: expect.stringContaining(text), elapsedMs });
});

test.each([
  [waiting, 'slipway why web-1'],
  [undefined, 'journalctl'],
  [{ ...activating, error: 'the disk is full' }, 'the disk is full'],
])('explains a long wait once, and again when the time is up (%#)', async (status, advice) => {
  const result = await follow([status]);
  expect(result).toMatchObject({ error: expect.stringContaining(advice), elapsedMs: 60_000 });
  expect(result.notices.filter((line) => line.includes(advice))).toHaveLength(1);
});
