// The fault matrix of a site that requires node keys and whose token has one use.

import { expect, test } from 'vitest';
import { listBindings } from '../../../services/provisioner/identity/bindings/bindings.ts';
import { NodeKey } from '../../../shared/agent/state/node-key.ts';
import type { Fault, FaultPoint } from '../simulation/faults.ts';
import type { SimulatedNode } from '../simulation/node.ts';
import { Simulation } from '../simulation/simulation.ts';
import { SimulatedStorage } from '../simulation/storage.ts';
import {
  type Cell,
  cellText,
  faults,
  keyTable,
  keyWrites,
  type StoreFault,
  type StoreWrite,
  storeFaults,
  storeTable,
  storeWrites,
  table,
} from '../table.ts';
import { runCell, runNode, variantsOf } from './cell.ts';

const fullDiskMs = 30_000;

const storePoints: Readonly<Record<StoreWrite, readonly [FaultPoint, nth: number]>> = {
  'opening the empty store': ['Store site', 1],
  "spending the token's use": ['Store uses', 1],
  'storing the binding': ['Store bindings', 1],
  'making the binding permanent': ['Store bindings', 2],
};

function toFault(simulation: Simulation, node: SimulatedNode, fault: StoreFault): Fault {
  switch (fault) {
    case 'provisioner crash before':
      return { kind: 'DO', when: 'ARRIVES', act: () => simulation.crashProvisioner() };
    case 'provisioner crash after':
      return { kind: 'DO', when: 'DONE', act: () => simulation.crashProvisioner() };
    case 'error before':
      return { kind: 'LOSE_REQUEST' };
    case 'error after':
      return { kind: 'LOSE_REPLY' };
    case 'node crash':
      return { kind: 'DO', when: 'DONE', act: () => node.crash({ kept: () => 0 }) };
    case 'discovery crash':
      return { kind: 'DO', when: 'DONE', act: () => simulation.crashDiscovery() };
  }
}

async function open() {
  const simulation = await Simulation.open({ nodeKeys: true, storage: new SimulatedStorage() });
  return { simulation, node: simulation.addNode('n1.example.net') };
}

/** Calls `act` just before the node's nth write of its key file, counted from 0. */
function beforeKeyWrite(node: SimulatedNode, nth: number, act: () => void): void {
  let writes = 0;
  node.files.beforeWrite = async (path) => {
    if (path.includes('node-key.json') && writes++ === nth) act();
  };
}

async function expectEnrolled(simulation: Simulation, actual: Cell, expected: Cell): Promise<void> {
  const { keyedStore, nodes, discovery } = simulation;
  const node = nodes[0] ?? expect.fail();
  expect(simulation.faults.untriggered).toEqual([]);
  expect(actual, simulation.describe()).toEqual(expected);
  expect(await simulation.problems(), simulation.describe()).toEqual([]);
  const key = await NodeKey.read(node.files, node.directory);
  const nodeKey = key?.fingerprint ?? expect.fail('the node has no key');
  const bindings = await listBindings(keyedStore, '', 10);
  expect(bindings).toEqual([[node.identity, expect.objectContaining({ nodeKey })]]);
  expect(keyedStore.contents().counters.map(({ used }) => used)).toEqual([1]);
  expect(discovery?.registry.bindings.accessOf({ identity: node.identity, nodeKey })).toBe('BOUND');
  expect(bindings[0]?.[1].provisional).toBeUndefined();
  expect(key?.enrolment?.isBound).toBe(true);
}

for (const write of storeWrites) {
  for (const fault of storeFaults) {
    test(`${write} × ${fault}: ${cellText(storeTable[fault])}`, async () => {
      const { simulation, node } = await open();
      simulation.faults.at('*', ...storePoints[write], toFault(simulation, node, fault));
      await expectEnrolled(simulation, await runNode(simulation, node, write), storeTable[fault]);
    });
  }
}

for (const [nth, write] of keyWrites.entries()) {
  const { 'node crash': afterCrash, 'full disk': afterFullDisk } = keyTable[write];

  // A save is a write, a rename and a sync.
  test.each([1, 2, 3])(`${write} × power cut at operation %i: ${cellText(afterCrash)}`, async (operation) => {
    const { simulation, node } = await open();
    beforeKeyWrite(node, nth, () => node.cutPowerAt(operation));
    await expectEnrolled(simulation, await runNode(simulation, node, write), afterCrash);
    expect(node.crashes).toBe(1);
  });

  test(`${write} × kill before the sync: ${cellText(afterCrash)}`, async () => {
    const { simulation, node } = await open();
    beforeKeyWrite(node, nth, () => {
      node.files.beforeSync = async () => void (node.crashes === 0 && node.crash());
    });
    await expectEnrolled(simulation, await runNode(simulation, node, write), afterCrash);
    expect(node.crashes).toBe(1);
  });

  test(`${write} × full disk: ${cellText(afterFullDisk)}`, async () => {
    const { simulation, node } = await open();
    const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    beforeKeyWrite(node, nth, () => {
      node.files.beforeWrite = () => Promise.reject(full);
      simulation.clock.setTimer(fullDiskMs, () => {
        node.files.beforeWrite = async () => {};
      });
      throw full;
    });
    const actual = await runNode(simulation, node, write);
    // The node does not boot without its key, and logs each attempt.
    if (nth === 0)
      expect(new Set(node.errors.splice(0).map((line) => JSON.parse(line).event))).toEqual(
        new Set(['boot_failed']),
      );
    await expectEnrolled(simulation, actual, afterFullDisk);
  });
}

// These steps carry the key or change the enrolment.
for (const step of ['IDENTIFY', 'GET_JWT', 'HELPER', 'CONFIGURE', 'RESTART'] as const) {
  test.each(faults)(`with a node key, ${step} × %s has the same result`, async (fault) => {
    for (const variant of variantsOf(step, fault)) {
      const { simulation, actual } = await runCell(step, fault, variant, { nodeKeys: true });
      await expectEnrolled(simulation, actual, table[step][fault]);
    }
  });
}
