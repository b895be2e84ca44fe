// A node that is cut off between Configure and Restart: a later run restarts it, and says so.

import { describe, expect, it } from 'vitest';
import type { Fault, FaultPoint } from '../simulation/faults.js';
import { Simulation, type SimulationOptions } from '../simulation/simulation.js';

const loseRequest: Fault = { kind: 'LOSE_REQUEST' };

/** A node whose first run meets with these faults at each call of a door. */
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

describe('a node that is cut off between Configure and Restart', () => {
  it.each([
    ['with credentials, which are made anew', {}],
    ['with the very configuration that waits already', { jwt: false, ed25519: false }],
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
      expect.stringContaining(`run ${runs[0]?.runId} sent this node`),
    );
    expect(await simulation.problems()).toEqual([]);
  });

  it('is so too where nobody knows of Configure', async () => {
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

  it('is so too where nobody knows of Restart', async () => {
    const { simulation, node, runs } = await simulateIncompleteRun({
      Restart: loseRequest,
      GetRunStatus: loseRequest,
    });
    expect(runs[0]).toMatchObject({
      outcome: 'PROVISIONED',
      message: expect.stringContaining('not settled'),
    });
    await simulation.until(() => simulation.confirmed(node), 600_000);
    expect(runs.at(-1)?.message).toBe(`run ${runs[0]?.runId} had configured it and could not restart it`);
    expect(await simulation.problems()).toEqual([]);
  });

  it('is confirmed for the run that was cut off where it restarts by itself', async () => {
    const { simulation, node, runs, confirmations } = await simulateIncompleteRun(restartLost);
    node.reboot();
    await simulation.until(() => simulation.confirmed(node), 60_000);
    expect(confirmations).toMatchObject([{ runId: runs[0]?.runId, onItsOwnWord: false }]);
    await simulation.advance(600_000);
    expect(runs).toHaveLength(1);
    expect(await simulation.problems()).toEqual([]);
  });

  it('is provisioned by another life of the provisioner, which does not know', async () => {
    const { simulation, node, runs } = await simulateIncompleteRun(restartLost);
    simulation.crashProvisioner();
    await simulation.until(() => simulation.confirmed(node), 300_000);
    expect(runs.at(-1)).toMatchObject({ outcome: 'PROVISIONED', message: '', instance: 2 });
  });
});
