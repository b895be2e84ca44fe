// Simulates a fleet that overloads discovery. The load shedding, leases and node retries are the real code. The CPU
// and the clock are simulated, so the result is the same on every machine.

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { identityOf } from '../../services/mock-node/swarm/names.ts';
import { Reporter } from '../../shared/agent/reports/reporter.ts';
import { newBootId } from '../../shared/model/identity.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { CoarseClock } from '../support/fakes/coarse-clock.ts';
import { SimulatedDiscovery } from './simulated-discovery.ts';

const nodes = 4_000;

/** The simulated CPU needs 12 s for one report per node. Retries compete for it, so recovery takes longer. */
const maxRecoverySeconds = 90;

test('a fleet registers in time after a mass start and after an outage, with no expired lease or retry storm', {
  timeout: 240_000,
}, async () => {
  const clock = new CoarseClock();
  const discovery = new SimulatedDiscovery(clock);
  startFleet(clock, discovery);
  expect(await secondsUntilKnown()).toBeLessThan(maxRecoverySeconds);
  await expectSteadyState();
  discovery.kill();
  await clock.advance(100_000);
  discovery.restart();
  expect(await secondsUntilKnown()).toBeLessThan(maxRecoverySeconds);
  await expectSteadyState();
  expect(discovery.expired).toBe(0);

  async function secondsUntilKnown(): Promise<number> {
    let seconds = 0;
    for (; discovery.known < nodes && seconds < 2 * maxRecoverySeconds; seconds++) await clock.advance(1_000);
    return seconds;
  }

  /** Asserts that discovery sheds no connections and that fewer than 10 % of reports are retried. */
  async function expectSteadyState(): Promise<void> {
    const from = discovery.seconds.length;
    await clock.advance(60_000);
    const since = discovery.seconds.slice(from);
    const sum = (counts: number[]) => counts.reduce((all, count) => all + count, 0);
    expect(discovery.known).toBe(nodes);
    expect(sum(since.map(({ closed }) => closed))).toBe(0);
    expect(sum(since.map(({ attempted }) => attempted))).toBeLessThan(
      1.1 * sum(since.map(({ accepted }) => accepted)),
    );
  }
});

function startFleet(clock: CoarseClock, discovery: SimulatedDiscovery): void {
  let seed = 1;
  const random = () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  for (let index = 0; index < nodes; index++) {
    const identity = identityOf('node.swarm.local', index);
    if (identity === undefined) throw new Error(`node ${index} has no name`);
    new Reporter({
      registry: discovery.registryFor(index),
      facts: { identity, bootId: newBootId(), version: '1.0.0', host: '', port: 7430 },
      provisioned: undefined,
      upgraded: false,
      newEventId: randomUUID,
      clock,
      random,
      log: silentLogger(),
    }).start();
  }
}
