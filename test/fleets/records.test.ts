// Checks node records and a rolling operation against what the nodes of a large fleet hold on disk.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { quoteWord } from '../../shared/process/shell-words.ts';
import { type FleetJson, fleetOf, operate, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { prepareStack, testHelper } from '../support/e2e/workspace.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { size } from './sizes.ts';

const nodes = size('RECORDS_NODES', 1_000);

test(`the totals of ${nodes} mixed nodes match their disks, after kills and after retention`, async () => {
  const stack = await prepareStack({
    nodes,
    swarm: ['--personas', 'healthy=72,slow=6,dead=6,flapping=5,looping=4,lying=5,ageing=2'],
    // The log keeps the events of about a hundred runs.
    provisioner: {
      // Each silent node occupies a worker for this long.
      identify_timeout: '10s',
      confirm_timeout: '20s',
      restart_splay: '0s',
      // A flapping node can fail any number of runs in a row, and its backoff must not outlast the test.
      backoff_max: '20s',
      events: { max_count: 1_000 },
    },
  });
  await stack.startAll();
  await untilConfirmed(stack, nodes / 4);
  await stack.end('provisioner', 'SIGKILL');
  await stack.start('provisioner');

  let problems: string[] = [];
  const isSettled = async () => {
    problems = await problemsOf(stack, await fleetOf(stack));
    return problems.length === 0;
  };
  await until(isSettled, { what: 'the records match the disks', timeoutMs: 400_000 }).catch(() => {});
  expect(problems).toEqual([]);

  // Without discovery, no check-in changes a record, and after the kill only the stored records can give the answer.
  await stack.end('discovery');
  const confirmed = confirmedIn(await fleetOf(stack));
  await stack.end('provisioner', 'SIGKILL');
  await stack.start('provisioner', { untilReady: false });
  await until(async () => (await operate(stack, ['status'])).code === 0, {
    what: 'the provisioner is back',
    timeoutMs: 60_000,
  });
  const fleet = await fleetOf(stack);
  expect(confirmedIn(fleet)).toEqual(confirmed);
  expect(fleet.records.filter(({ state }) => state === 'NODE_STATE_RUNNING')).toEqual([]);
  expect(totalsProblems(fleet)).toEqual([]);

  const { events } = JSON.parse((await operate(stack, ['events', '--earliest', '--json'])).out);
  const logged = new Set(events.map(({ identity }: { identity: string }) => identity));
  const expired = confirmed.find(({ identity }) => !logged.has(identity));
  expect(expired).toBeDefined();
  const host = JSON.parse((await operate(stack, ['host', expired?.identity ?? '', '--json'])).out);
  expect(host.runs[0]).toMatchObject({
    runId: expired?.confirmedRunId,
    confirmation: 'CONFIRMATION_CONFIRMED',
  });
});

const rolled = Math.min(nodes, 200);

test(`reprovisioning ${rolled} nodes with a broken helper stops after the first batch`, async () => {
  const folder = temporaryDirectory();
  const helper = `${testHelper('breakable.sh')} ${quoteWord(folder)}`;
  const stack = await prepareStack({
    nodes: rolled,
    helper,
    // The backoff grows with the interval. Prompt retries of the failed nodes would open the helper's breaker.
    provisioner: { restart_splay: '0s', interval: '15m' },
  });
  await stack.startAll();
  await untilConfirmed(stack, rolled);
  const before = await nodesOnDisk(stack);
  const untouched = [...before.keys()].sort().slice(10);

  writeFileSync(join(folder, 'broken'), '');
  const { code, out } = await operate(stack, ['reprovision', '--state', 'confirmed', '--yes']);
  expect(code).toBe(1);
  expect(out).toContain(`${rolled} nodes: 0 reprovisioned, 10 failed, ${rolled - 10} untouched`);
  expect(out).toContain(`slipway reprovision --state confirmed --yes --from ${untouched[0]}`);
  const after = await nodesOnDisk(stack);
  for (const identity of untouched) expect(after.get(identity)).toEqual(before.get(identity));
  expect((await fleetOf(stack)).totals.reasons).toMatchObject([{ reason: 'HELPER_EXIT', count: 10 }]);

  rmSync(join(folder, 'broken'));
  expect(await operate(stack, ['provision', '--reason', 'helper-exit', '--yes'])).toMatchObject({ code: 0 });
  expect(stateProblems(await nodesOnDisk(stack))).toEqual([]);
});

/** Omits `updatedAt`, because a replayed event sets it to the time at which the log received that event. */
function confirmedIn({ records }: FleetJson) {
  return records
    .filter(({ state }) => state === 'NODE_STATE_CONFIRMED')
    .map((record) => ({ ...record, updatedAt: undefined }));
}

/** Compares each record with its node's persona and disk. Nodes that can never succeed must have failed once. */
async function problemsOf(stack: Stack, fleet: FleetJson): Promise<string[]> {
  const problems = totalsProblems(fleet);
  for (const { identity, state, reason } of fleet.records) {
    const isHopeless = /-(dead|looping|lying)\./.test(identity);
    const isExpected = isHopeless ? state !== 'NODE_STATE_CONFIRMED' : state === 'NODE_STATE_CONFIRMED';
    if (!isExpected || (identity.includes('-dead.') && reason !== 'UNREACHABLE'))
      problems.push(`${identity} is ${state} ${reason}`);
  }
  if (problems.length > 0) return problems;
  const disk = await nodesOnDisk(stack);
  return fleet.records.flatMap(({ identity, confirmedRunId }) => {
    const node = disk.get(identity);
    const runOnDisk = node?.confirmed ? node.runId : '';
    return confirmedRunId === runOnDisk
      ? []
      : [`${identity} is recorded with run "${confirmedRunId}" and has "${runOnDisk}"`];
  });
}

function totalsProblems({ totals, records }: FleetJson): string[] {
  const sum = totals.states.reduce((total, { count }) => total + count, 0);
  const confirmed = totals.states.find(({ state }) => state === 'NODE_STATE_CONFIRMED')?.count;
  const listed = records.filter(({ state }) => state === 'NODE_STATE_CONFIRMED').length;
  const isRight =
    [totals.total, sum, records.length].every((count) => count === nodes) && confirmed === listed;
  return isRight ? [] : [`totals ${JSON.stringify(totals.states)} for ${records.length} records`];
}
