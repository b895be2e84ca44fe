// Tests recovery when a run loses contact with its node between Configure and Restart.

import { describe, expect, it } from 'vitest';
import type { Fault, FaultPoint } from '../simulation/faults.ts';
import { Simulation, type SimulationOptions } from '../simulation/simulation.ts';
import { SimulatedStorage } from '../simulation/storage.ts';

const loseRequest: Fault = { kind: 'LOSE_REQUEST' };

/** Simulates a node's first run, injecting the given fault into every call at each fault point. */
async function simulateIncompleteRun(
  faults: Partial<Record<FaultPoint, Fault>>,
  options: SimulationOptions = {},
) {
  const simulation = await Simulation.open(options);
  const node = simulation.addNode('n1.example.net');
  const { runs, confirmations } = simulation.history.of(node.identity);
  simulation.faults.choose = ({ point }) => {
    const fault = runs.length === 1 && runs[0]?.outcome === undefined ? faults[point] : undefined;
    return fault === undefined ? [] : [fault];
  };
  node.start();
  await simulation.until(() => runs[0]?.outcome !== undefined, 300_000);
  return { simulation, node, runs, confirmations };
}

const restartLost = { Restart: loseRequest };

describe('a node that becomes unreachable between Configure and Restart', () => {
  it.each([
    ['with new credentials', {}],
    ['with the configuration that is already pending', { jwt: false, ed25519: false }],
  ])('is configured again and restarted by a later run: %s', async (_name, features) => {
    const { simulation, runs, confirmations } = await simulateIncompleteRun(restartLost, { features });
    expect(runs[0]).toMatchObject({
      outcome: 'FAILED',
      reason: 'RPC_FAILED',
      message: expect.stringMatching(/^configured, but not restarted: /),
    });
    await simulation.until(() => confirmations.length > 0, 300_000);
    expect(confirmations).toMatchObject([{ runId: runs[1]?.runId, onItsOwnWord: false }]);
    expect(runs.slice(1)).toMatchObject([
      {
        outcome: 'PROVISIONED',
        message: `run ${runs[0]?.runId} had configured it and could not restart it`,
      },
    ]);
    expect(simulation.warnings).toContainEqual(
      expect.objectContaining({
        event: 'incomplete_run_retried',
        run_id: runs[1]?.runId,
        msg: expect.stringContaining(String(runs[0]?.runId)),
      }),
    );
    expect(await simulation.problems()).toEqual([]);
  });

  it('is recovered if the result of Configure is unknown', async () => {
    const { simulation, node, runs } = await simulateIncompleteRun({
      Configure: { kind: 'LOSE_REPLY' },
      GetRunStatus: loseRequest,
    });
    expect(runs[0]?.message).toMatch(/^perhaps configured, and not restarted: /);
    await simulation.until(() => simulation.confirmed(node), 300_000);
    expect(runs.at(-1)?.message).toBe(
      `run ${runs[0]?.runId} had perhaps configured it and could not restart it`,
    );
  });

  it('is recovered if the result of Restart is unknown', async () => {
    const { simulation, node, runs } = await simulateIncompleteRun({
      Restart: loseRequest,
      GetRunStatus: loseRequest,
    });
    expect(runs[0]).toMatchObject({
      outcome: 'PROVISIONED',
      unsettled: true,
    });
    await simulation.until(() => simulation.confirmed(node), 600_000);
    expect(runs.at(-1)?.message).toBe(`run ${runs[0]?.runId} had configured it and could not restart it`);
    expect(await simulation.problems()).toEqual([]);
  });

  it('confirms the incomplete run if it reboots by itself', async () => {
    const { simulation, node, runs, confirmations } = await simulateIncompleteRun(restartLost);
    node.reboot();
    await simulation.until(() => simulation.confirmed(node), 60_000);
    expect(confirmations).toMatchObject([{ runId: runs[0]?.runId, onItsOwnWord: false }]);
    await simulation.advance(600_000);
    expect(runs).toHaveLength(1);
    expect(await simulation.problems()).toEqual([]);
  });

  it('is provisioned by a restarted provisioner that has no record of the incomplete run', async () => {
    const { simulation, node, runs } = await simulateIncompleteRun(restartLost);
    simulation.crashProvisioner();
    await simulation.until(() => simulation.confirmed(node), 300_000);
    expect(runs.at(-1)).toMatchObject({ outcome: 'PROVISIONED', message: '', instance: 2 });
  });
});

it('keeps a node confirmed that reboots with the configuration of a killed provisioner during the next run', async () => {
  const simulation = await Simulation.open({ tls: false, storage: new SimulatedStorage() });
  const node = simulation.addNode('n1.example.net');
  const { runs } = simulation.history.of(node.identity);
  const kill: Fault = { kind: 'DO', when: 'DONE', act: () => simulation.crashProvisioner() };
  const crash: Fault = { kind: 'DO', when: 'ARRIVES', act: () => node.crash({ downMs: 100 }) };
  simulation.faults.at(node.identity, 'Configure', 1, kill);
  simulation.faults.at(node.identity, 'GetJwt', 2, crash);
  // The node's report arrives while the second run retries.
  simulation.faults.at(node.identity, 'GetJwt', 3, { kind: 'DELAY', ms: 3_000 });
  node.start();
  await simulation.advance(60_000);
  expect(runs).toMatchObject([{ outcome: undefined }, { outcome: 'SUPERSEDED' }]);
  expect(simulation.provisioner?.records.get(node.identity)).toMatchObject({
    state: 'CONFIRMED',
    confirmed: { runId: (await node.onDisk()).runId },
    unexpectedReturnAt: undefined,
  });
});
