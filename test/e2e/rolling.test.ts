// Tests the rolling operations with real processes, TLS and mock nodes.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { quoteWord } from '../../shared/process/shell-words.ts';
import { fleetOf, operate, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { launchNode } from '../support/e2e/lone-node.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { prepareStack, testHelper } from '../support/e2e/workspace.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

test('reprovisions, restarts and shuts down nodes from their records after a restart', {
  timeout: 300_000,
}, async () => {
  const folder = temporaryDirectory();
  const helper = `${testHelper('breakable.sh')} ${quoteWord(folder)}`;
  const stack = await prepareStack({
    nodes: 5,
    helper,
    provisioner: { restart_splay: '0s', helper_timeout: '2m' },
  });
  await stack.startAll();
  await untilConfirmed(stack, 5);
  await stack.end('provisioner');
  await stack.start('provisioner');
  const before = (await fleetOf(stack)).records;
  const [first = '', second = ''] = before.map(({ identity }) => identity);
  expect(before.filter(({ version, credentialExpiresAt }) => version === '' || !credentialExpiresAt)).toEqual(
    [],
  );

  expect(await operate(stack, ['reprovision', first, '--dry-run'])).toMatchObject({ code: 0 });
  expect(await operate(stack, ['reprovision', '--all'])).toMatchObject({ code: 2 });
  expect(await operate(stack, ['reprovision', '--all'], { answer: '' })).toMatchObject({ code: 1 });
  expect(await operate(stack, ['reprovision', '--match', 'absent*', '--yes'])).toMatchObject({ code: 3 });
  // A check-in can arrive meanwhile.
  const checkInTimes = { lastSeenAt: expect.any(String), updatedAt: expect.any(String) };
  expect((await fleetOf(stack)).records).toEqual(before.map((record) => ({ ...record, ...checkInTimes })));

  const stop = new AbortController();
  // The helper holds the second batch, so that the last node cannot begin before the interruption.
  writeFileSync(join(folder, 'held'), `${before[2]?.identity}\n${before[3]?.identity}\n`);
  const inputs = () => readFileSync(join(folder, 'inputs'), 'utf8').trim().split('\n');
  const command = operate(stack, ['reprovision', '--all', '--batch', '2'], {
    answer: 'y',
    stop: stop.signal,
  });
  await expect.poll(inputs).toHaveLength(5 + 4);
  stop.abort();
  const interrupted = await command;
  writeFileSync(join(folder, 'held'), '');
  expect(interrupted.out).toContain('/5, batch 2');
  expect(interrupted.code).toBe(1);
  const [, continuation = ''] = /^ {2}slipway (.+)$/m.exec(interrupted.out) ?? [];
  expect(continuation).toBe(`reprovision --all --batch 2 --from ${before[4]?.identity}`);
  expect(await operate(stack, continuation.split(' '), { answer: 'yes' })).toMatchObject({ code: 0 });
  await untilConfirmed(stack, 5);
  const disk = await nodesOnDisk(stack);
  expect(stateProblems(disk)).toEqual([]);
  expect([...disk.values()].map(({ configurations }) => configurations)).toEqual([2, 2, 2, 2, 2]);
  const previous = inputs().map((line) => JSON.parse(line).previous?.run_id);
  expect(new Set(previous)).toEqual(
    new Set([undefined, ...before.map(({ confirmedRunId }) => confirmedRunId)]),
  );

  const reprovisioned = (await fleetOf(stack)).records;
  const restart = await operate(stack, ['restart', '--state', 'confirmed', '--yes']);
  expect(restart).toMatchObject({ code: 0, out: expect.stringContaining('5 nodes: 5 restarted') });
  for (const [index, record] of (await fleetOf(stack)).records.entries()) {
    expect(record).toMatchObject({
      state: 'NODE_STATE_CONFIRMED',
      confirmedRunId: reprovisioned[index]?.confirmedRunId,
    });
    expect(record.bootId).not.toBe(reprovisioned[index]?.bootId);
    expect(record.unexpectedReturnAt).toBeUndefined();
  }

  expect(await operate(stack, ['shutdown', first])).toMatchObject({ code: 0 });
  const shutdown = JSON.parse((await operate(stack, ['shutdown', '--all', '--yes', '--json'])).out);
  expect(shutdown.results).toContainEqual(expect.objectContaining({ identity: first, result: 'SKIPPED' }));
  expect(shutdown.results).toContainEqual(expect.objectContaining({ identity: second, result: 'SUCCEEDED' }));
  expect((await operate(stack, ['fleet', '--verbose', '--limit', '0'])).out).toBe(
    '5 nodes: 5 shut down; 5 inactive\n',
  );
});

test('reaches a keyless static target and a node that calls home', { timeout: 300_000 }, async () => {
  const { port } = await freePorts(['port']);
  const stack = await prepareStack({
    nodes: 2,
    discovery: { interval: '2s', targets: [`127.0.0.1:${port}`] },
    provisioner: { restart_splay: '0s' },
  });
  await launchNode(stack, {
    identity: 'static.example.net',
    port,
    flags: ['--ca', `${stack.trust?.certificates}/ca.pem`],
  });
  await stack.startAll();
  await untilConfirmed(stack, 3);
  for (const [command, done] of [
    ['restart', 'restarted'],
    ['reprovision', 'reprovisioned'],
    ['shutdown', 'shut down'],
  ] as const) {
    const { out } = await operate(stack, [command, '--all', '--yes', '--wait', '1m']);
    expect(out).toContain(`3 nodes: 3 ${done}`);
  }
});
