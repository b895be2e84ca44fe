import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parseManagedSettings } from '../../../shared/agent/state/managed-settings.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { loadAgentConfig } from '../config.ts';
import type { MachineNames } from '../platform/machine-names.ts';
import { chooseNode } from './starting-node.ts';
import { readNodeKey } from './state-dir.ts';

interface Naming {
  readonly way: string;
  readonly settings?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly names?: Partial<MachineNames>;
  /** The changes that the first activation makes to the machine. */
  readonly delivers?: Partial<MachineNames>;
  /** The result on a copy with the original's host name. By default, it is refused. */
  readonly onCopy?: 'NEW_NODE';
}

const discovery = 'discovery: site:7410\n';
const named = `${discovery}identity: web-1.example.net`;

/** Every way in which a node gets its name. The agent has no flag for it. */
const namings: readonly Naming[] = [
  { way: 'the host name' },
  { way: 'the FQDN', names: { fqdn: 'server.example.net' } },
  { way: 'the machine ID', names: { hostname: 'localhost' }, onCopy: 'NEW_NODE' },
  { way: 'the identity setting', settings: named },
  { way: 'SLIPWAY_IDENTITY', env: { SLIPWAY_IDENTITY: 'web-1.example.net' } },
  {
    way: 'user-data --name, which writes the identity setting',
    settings: `${named}\ncall_home: true\nmanaged: true`,
  },
  { way: 'its host name before a delivered one', delivers: { hostname: 'shop' } },
  { way: 'its host name before a delivered /etc/hostname', delivers: { staticNames: ['shop'] } },
  {
    way: 'the identity setting, with a delivered host name',
    settings: named,
    delivers: { hostname: 'shop' },
  },
];

const newId = { machineId: 'b' };
const newName = { hostname: 'clone', fqdn: undefined, staticNames: ['clone'] };
const newUuid = { productUuid: '4c4c4544-0051-3410-8051-b5c04f375931' };

class Disk {
  readonly #harness = new LinuxAgentHarness();
  readonly #naming: Naming;
  #names: MachineNames;

  constructor(naming: Naming) {
    this.#naming = naming;
    const productUuid = 'd0df4c54-4ecb-4a4b-9954-5bdf3ed5c3b8';
    this.#names = { hostname: 'server', fqdn: undefined, machineId: 'a', productUuid, ...naming.names };
    this.#harness.hasNodeKey = true;
  }

  /** Starts the agent for the first time, and activates a configuration. */
  async provision(): Promise<void> {
    await this.start({});
    // An activation reads the units just before its hooks, which cannot change the simulated machine.
    const readUnits = async () => {
      this.#names = { ...this.#names, ...this.#naming.delivers };
      return undefined;
    };
    this.#harness.platformOptions = { ...this.#harness.platformOptions, readUnits };
    this.#harness.services = { app: { paths: [this.#harness.allowed], activate: 'true' } };
    expect(await this.#harness.provision({ files: [this.#harness.file('conf')] })).toBe(true);
    // The next boot of the machine applies /etc/hostname.
    this.#names = { ...this.#names, hostname: this.#names.staticNames?.[0] ?? this.#names.hostname };
  }

  /** Starts the agent after these changes to the machine. */
  async start(changes: Partial<MachineNames>, env: NodeJS.ProcessEnv = {}) {
    const harness = this.#harness;
    this.#names = { ...this.#names, ...changes };
    const reader = { read: () => this.#names, readNames: async () => this.#names };
    const config = this.#load(env);
    const { identity, refusedCopy } = await chooseNode(config, () => {}, reader);
    if (refusedCopy !== undefined) return 'REFUSED';
    const before = await readNodeKey(harness.stateDir);
    harness.identity = identity;
    harness.platformOptions = {
      readMachine: reader.read,
      readNames: config.identity === undefined ? reader.readNames : undefined,
    };
    await harness.boot();
    const after = await readNodeKey(harness.stateDir);
    return before?.fingerprint === after?.fingerprint ? 'SAME_NODE' : 'NEW_NODE';
  }

  #load(env: NodeJS.ProcessEnv) {
    const file = join(this.#harness.root, 'agent.yaml');
    writeFileSync(file, this.#naming.settings ?? discovery);
    const all = { SLIPWAY_STATE_DIR: this.#harness.stateDir, ...this.#naming.env, ...env };
    return loadAgentConfig({ file, env: all }).config;
  }
}

describe.each(namings)('a node that is named by $way', (naming) => {
  const isFixed = naming.settings !== undefined || naming.env !== undefined;

  test('outlives new IDs at separate starts, but does not run on a copy with its host name', async () => {
    const disk = new Disk(naming);
    await disk.provision();
    expect(await disk.start(newId)).toBe('SAME_NODE');
    expect(await disk.start({ machineId: undefined })).toBe('SAME_NODE');
    expect(await disk.start({ machineId: 'c', ...newUuid })).toBe(naming.onCopy ?? 'REFUSED');
  });

  test('does not run on a copy with another host name, which can take a name of its own', async () => {
    const disk = new Disk(naming);
    await disk.provision();
    expect(await disk.start({ ...newId, ...newName })).toBe(isFixed ? 'REFUSED' : 'NEW_NODE');
    expect(await disk.start({}, { SLIPWAY_IDENTITY: 'web-2' })).toBe('NEW_NODE');
    expect(await disk.start({}, { SLIPWAY_IDENTITY: 'web-2' })).toBe('SAME_NODE');
  });

  test('has the same protection before it enrols', async () => {
    const disk = new Disk(naming);
    await disk.start({});
    expect(await disk.start(newId)).toBe('SAME_NODE');
    expect(await disk.start({ machineId: 'c', ...newUuid })).toBe(naming.onCopy ?? 'REFUSED');
  });
});

test('managed settings cannot name a node', () => {
  expect(parseManagedSettings({ identity: 'web-1' })).toHaveProperty('problem');
});

test('a named node keeps its key on a renamed machine, and in a recreated container', async () => {
  const disk = new Disk({ way: 'the identity setting', settings: named });
  await disk.provision();
  expect(await disk.start(newName)).toBe('SAME_NODE');
  expect(await disk.start({ ...newId, ...newUuid, hostname: '3f2a', isContainer: true })).toBe('SAME_NODE');
});

test('a named node keeps its key if its hook changes the host name and the machine ID', async () => {
  const disk = new Disk({ way: 'the identity setting', settings: named, delivers: { ...newName, ...newId } });
  await disk.provision();
  expect(await disk.start({})).toBe('SAME_NODE');
});

test('a disk that moves to hardware without a host name keeps its key until it is accepted', async () => {
  const disk = new Disk({ way: 'the host name' });
  await disk.provision();
  expect(await disk.start({ ...newUuid, hostname: 'localhost' })).toBe('REFUSED');
  expect(await disk.start({}, { SLIPWAY_ACCEPT_MACHINE: 'any' })).toBe('SAME_NODE');
  expect(await disk.start({})).toBe('SAME_NODE');
});
