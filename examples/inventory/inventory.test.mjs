// Tests the inventory service against Slipway's trial site. The tests build on each other.
// COMPOSE replaces the command "docker compose".

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const [program, ...baseArgs] = (process.env.COMPOSE ?? 'docker compose').split(' ');
const cwd = fileURLToPath(new URL('.', import.meta.url));
const env = {
  ...process.env,
  PWD: cwd,
  MOCK_NODES: '3',
  // A project of its own and free ports keep test runs apart.
  COMPOSE_PROJECT_NAME: `inventory-test-${process.pid}`,
  INVENTORY_PORT: '0',
  DISCOVERY_PORT: '0',
  DISCOVERY_NODES_PORT: '0',
  DISCOVERY_MONITOR_PORT: '0',
  PROVISIONER_PORT: '0',
  PROVISIONER_MONITOR_PORT: '0',
  NODES_MONITOR_PORT: '0',
};
const timeoutMs = 180_000;
const [node1, node2, node3] = [1, 2, 3].map((number) => `node-0000${number}.swarm.local`);

async function compose(...args) {
  const { stdout } = await promisify(execFile)(program, [...baseArgs, ...args], {
    cwd,
    env,
    maxBuffer: 2 ** 26,
  });
  return stdout;
}

function slipway(...args) {
  return compose('exec', '-T', 'admin', 'slipway', ...args);
}

/** Replaces the mock nodes' faults, and waits until they have loaded the new ones. */
async function injectFaults(faults) {
  await compose('exec', '-T', 'nodes', 'sh', '-c', 'echo "$0" > faults', faults);
  await eventually(async () => assert.ok((await compose('logs', 'nodes')).includes(faults)));
}

/** Repeats a check until it passes, because nodes and events are asynchronous. */
async function eventually(check) {
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(1_000);
    }
  }
}

async function readInventory() {
  const address = (await compose('port', 'inventory', '8080')).trim();
  const response = await fetch(`http://${address}/nodes`);
  return await response.json();
}

/** Returns the output of `slipway fleet` in the inventory's format. */
async function readFleet() {
  const { records } = JSON.parse(await slipway('fleet', '--json'));
  return records.map(({ identity, state, reason, profile = '', address, version, labels, certificates }) => ({
    identity,
    state: state.replace('NODE_STATE_', ''),
    reason,
    profile,
    address,
    version,
    labels,
    certificates: certificates.map((each) => ({
      ...each,
      expiresAt: new Date(each.expiresAt).toISOString(),
    })),
  }));
}

/** Waits until the inventory has exactly these nodes and equals the fleet. Returns its nodes by name. */
function expectStates(states) {
  return eventually(async () => {
    const nodes = await readInventory();
    assert.deepEqual(Object.fromEntries(nodes.map(({ identity, state }) => [identity, state])), states);
    assert.deepEqual(nodes, await readFleet());
    return Object.fromEntries(nodes.map((node) => [node.identity, node]));
  });
}

const threeNodes = { [node1]: 'CONFIRMED', [node2]: 'CONFIRMED', [node3]: 'CONFIRMED' };
const twoNodes = { [node1]: 'CONFIRMED', [node2]: 'CONFIRMED' };

before(async () => {
  await compose('build');
  await compose('up', '--detach', 'discovery', 'provisioner', 'nodes', 'admin', 'inventory');
});

after(async () => {
  await compose('down', '--volumes', '--remove-orphans');
  await promisify(execFile)('docker', [
    'image',
    'rm',
    '--no-prune',
    `slipway-trial:${env.COMPOSE_PROJECT_NAME}`,
  ]);
});

test('lists new nodes with their profiles and certificates', async () => {
  const nodes = await expectStates(threeNodes);
  assert.equal(nodes[node1].profile, 'web');
  assert.deepEqual(nodes[node1].certificates[0].names, [node1]);
});

test('follows an update, and keeps the certificate of a node that rolls one back', async () => {
  const before = await expectStates(threeNodes);
  await injectFaults(`${node2}/activate:fail:update`);
  await slipway('update', node1, '--force', '--yes');
  await assert.rejects(slipway('update', node2, '--force', '--yes'), ({ stdout, stderr }) =>
    (stdout + stderr).includes('ACTIVATION_FAILED'),
  );
  const nodes = await expectStates(threeNodes);
  assert.notEqual(nodes[node1].certificates[0].serial, before[node1].certificates[0].serial);
  assert.deepEqual(nodes[node2].certificates, before[node2].certificates);
});

test('catches up with a retirement after a crash, and deletes a forgotten node', async () => {
  await compose('kill', 'inventory');
  await slipway('shutdown', node3, '--yes');
  await slipway('identity', 'retire', node3, '--yes');
  await compose('start', 'inventory');
  await expectStates({ ...twoNodes, [node3]: 'SHUT_DOWN' });
  await slipway('identity', 'forget', node3);
  await expectStates(twoNodes);
});

test('starts again from a snapshot after a gap', async () => {
  await compose('stop', 'inventory');
  await slipway('shutdown', node2, '--yes');
  await slipway('identity', 'forget', node2);

  // The events about that node are lost with the log.
  await compose('stop', 'provisioner');
  const deleteLog = ['--entrypoint', 'rm', 'provisioner', '-r', '/var/lib/slipway/events'];
  await compose('run', '--rm', '--no-deps', '-T', ...deleteLog);
  await compose('start', 'provisioner', 'inventory');
  await expectStates({ [node1]: 'CONFIRMED' });
});
