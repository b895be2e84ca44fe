// Provisions a fleet of mixed personas under random faults and repeated kills. After the faults stop, each
// node must reach its expected state and nothing may have leaked.
//
//   PERSONAS_NODES=300 PERSONAS_MINUTES=2 PERSONAS_SEED=7 npm run test:personas

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { sleep, systemClock } from '../../shared/async/clock.ts';
import { untilConfigured } from '../support/e2e/confirmed.ts';
import { credentialsOf } from '../support/e2e/credentials-on-disk.ts';
import { webProfile } from '../support/e2e/init-stack.ts';
import { NodeFiles } from '../support/e2e/node-files.ts';
import { profileProblems } from '../support/e2e/profile-on-disk.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { seededRandom } from '../support/seeded-random.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { DisruptionRunner } from './personas/disruption-runner.ts';
import { pendingExpectations, violationsOf } from './personas/expectations.ts';
import { FootprintMonitor, services } from './personas/footprint-monitor.ts';
import { History } from './personas/history.ts';
import { leakedFiles, leakedResources } from './personas/leaks.ts';
import { type Machine, machinesOf, minConfigured, mustBeConfirmed, weights } from './personas/machine.ts';
import { memoryProblems } from './personas/memory.ts';
import { Operator } from './personas/operator.ts';
import { planOf, swarmStartPart } from './personas/plan.ts';
import { rotateRandomFaults } from './personas/random-faults.ts';
import { reconfigurationsOf } from './personas/reconfigurations.ts';
import { sumOf, tableOf } from './personas/result-table.ts';
import { sizesOf } from './personas/sizes.ts';
import { summaryOf } from './personas/summary.ts';

const { nodes, minutes, seed } = sizesOf(process.env);
const faultPhaseMs = 0.8 * minutes * 60_000;
const recoveryMs = 0.2 * minutes * 60_000;

/** The extra time to converge after the recovery phase. An idle machine needs none. */
const timeoutMs = 300_000 + minutes * 60_000;
const idleTimeoutMs = 60_000;

const clock = systemClock;

test(`${nodes} mixed nodes reach their expected states without leaks after ${minutes} minutes of faults and kills`, {
  timeout: faultPhaseMs + recoveryMs + 2 * timeoutMs,
}, async () => {
  process.stdout.write(`${nodes} nodes, ${minutes} minutes, PERSONAS_SEED=${seed}\n`);
  const faults = join(temporaryDirectory(), 'faults');
  writeFileSync(faults, '');
  const stack = await prepareStack({
    nodes,
    // The other personas go to the helper.
    profiles: [{ ...webProfile, match: { identity: ['*-healthy.*', '*-slow.*', '*-flapping.*'] } }],
    discovery: { interval: '15s', report_interval: '20s', probe_timeout: '10s' },
    provisioner: {
      interval: '15s',
      identify_timeout: '10s',
      rpc_timeout: '10s',
      confirm_timeout: '45s',
      workers: 128,
      backoff_max: '1m',
    },
    swarm: [
      ...['--personas', weights, '--share-certificate', '--fault-file', faults],
      ...['--start-within', `${Math.round(swarmStartPart * faultPhaseMs)}ms`],
    ],
  });
  const temporary = join(stack.directory, 'temporary');
  mkdirSync(temporary);
  vi.stubEnv('TMPDIR', temporary);
  onTestFinished(() => void vi.unstubAllEnvs());
  const runner = new DisruptionRunner(stack, clock);
  const operator = await Operator.of(stack);
  for (const service of services) await runner.start(service);
  const footprints = new FootprintMonitor(runner, clock, join(stack.directory, 'footprints.csv'));

  const faultPhase = new AbortController();
  const random = seededRandom(seed);
  const plan = planOf(random, faultPhaseMs);
  const changes = rotateRandomFaults(faults, random, clock, faultPhase.signal);
  await runner.run(plan, operator, faultPhaseMs).finally(() => faultPhase.abort());
  await changes;

  const recoveryStart = clock.monotonic();
  footprints.startRecovery();
  await untilConfigured(stack, minConfigured(nodes), recoveryMs + timeoutMs);
  await sleep(clock, Math.max(0, recoveryMs - (clock.monotonic() - recoveryStart)));
  await untilNothingPending(stack);
  runner.assertAllRunning();
  await operator.pause();
  const leaks = await untilNoLeaks(runner);
  await footprints.end();

  const machines = await machinesOf(stack, nodes);
  const history = await History.read(stack);
  const table = tableOf(machines, history);
  const reconfigurations = machines.filter(mustBeConfirmed).map((machine) => {
    return reconfigurationsOf(machine, history.of(machine.identity), runner.disruptions);
  });
  const { memory } = footprints;
  const faultSets = await changes;
  process.stdout.write(
    summaryOf({
      table,
      history,
      reconfigurations,
      disruptions: runner.disruptions,
      memory,
      faultSets,
    }),
  );

  expect(sumOf(table)).toBe(nodes);
  expect(pendingExpectations(machines, history)).toEqual([]);
  expect(violationsOf(machines, history)).toEqual([]);
  expect(reconfigurations.flatMap(({ problems }) => problems)).toEqual([]);
  expect(history.errors).toEqual([]);
  await expectConsistent(stack, machines.filter(mustBeConfirmed));
  expect(leaks).toEqual([]);
  expect(memoryProblems(memory, nodes)).toEqual([]);
  expect(leakedFiles(stack, machines, temporary)).toEqual([]);
});

/** Waits until no expectation is pending. A timeout is ignored, because later assertions report the details. */
async function untilNothingPending(stack: Stack): Promise<void> {
  const condition = async () =>
    pendingExpectations(await machinesOf(stack, nodes), await History.read(stack)).length === 0;
  await until(condition, { what: 'no expectation is pending', timeoutMs: timeoutMs, everyMs: 5_000 }).catch(
    () => {},
  );
}

/** Waits for the services to release their resources, and returns any leaks. The provisioner must be paused. */
async function untilNoLeaks(runner: DisruptionRunner): Promise<readonly string[]> {
  let leaks: readonly string[] = [];
  const condition = async () => {
    leaks = await leakedResources(runner, nodes);
    return leaks.length === 0;
  };
  await until(condition, {
    what: 'all resources are released',
    timeoutMs: idleTimeoutMs,
    everyMs: 1_000,
  }).catch(() => {});
  return leaks;
}

/** Expects each machine to have one consistent configuration, and a matching key and token that are unique. */
async function expectConsistent(stack: Stack, machines: readonly Machine[]): Promise<void> {
  const disks = new Map(machines.map(({ name, disk }) => [name, disk]));
  expect(
    profileProblems(
      stack,
      machines.map(({ name }) => new NodeFiles(stack, name)),
    ),
  ).toEqual([]);
  const credentials = credentialsOf(stack).filter(({ identity }) => disks.has(identity));
  expect(credentials.filter(({ problem }) => problem !== '')).toEqual([]);
  expect(new Set(credentials.map(({ seed: key }) => key)).size).toBe(machines.length);
  expect(new Set(credentials.map(({ jti }) => jti)).size).toBe(machines.length);
}
