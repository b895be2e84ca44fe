import { hash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { initialState, type NodeState } from '../../../shared/agent/state/node-state.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { defaultIdentity } from '../identity.ts';
import { findCopiedDisk, recordMachine } from './copied-disk.ts';
import { deliveredNames, recordingNames } from './delivered-names.ts';
import { readJournal, writeJournal } from './journal.ts';
import { type MachineNames, namesInHostnameFile } from './machine-names.ts';

const identity = 'web1.example.net' as Identity;
const uuid = '4c4c4544-0051-3410-8051-b5c04f375931';
const otherUuid = 'd0df4c54-4ecb-4a4b-9954-5bdf3ed5c3b8';

class Machine {
  readonly stateDir = temporaryDirectory();
  names: MachineNames = { hostname: 'web1', fqdn: undefined, machineId: 'a', productUuid: uuid };
  files: object[] = [];

  set(changes: Partial<MachineNames>) {
    this.names = { ...this.names, ...changes };
  }

  /** Without a hook, the boot has nothing to activate. */
  boot(hook?: () => void | Promise<void>) {
    const state = this.#state(hook ? 'COMMITTED' : 'INSTALLED');
    const record = () => recordMachine(this.stateDir, identity, this.names);
    record();
    return recordingNames(
      this.stateDir,
      state,
      async () => this.names,
      async () => {
        try {
          await hook?.();
        } finally {
          record();
        }
      },
    );
  }

  /** Returns the identity with which the agent would start. */
  async identityWith(changes: Partial<MachineNames> = {}) {
    const names = { ...this.names, ...changes };
    const journal = readJournal(this.stateDir);
    const isClone = findCopiedDisk(journal, identity, names, undefined) !== undefined;
    const delivered = await deliveredNames(journal, this.#state('INSTALLED'), names, isClone);
    const previous = { identity, wasConfigured: true, isClone, deliveredNames: delivered };
    return defaultIdentity(names, previous, () => {});
  }

  #state(status: string) {
    return {
      ...initialState(identity),
      configuration: { status, files: this.files },
    } as unknown as NodeState;
  }
}

test.each<[string, Partial<MachineNames>, Partial<MachineNames>]>([
  ['the host name', { hostname: 'Shop' }, { fqdn: 'shop.example.org' }],
  ['the domain', { fqdn: 'web1.example.org' }, {}],
  ['the name for the next boot', { staticNames: ['shop.example.org'] }, { hostname: 'shop.example.org' }],
])('keeps the identity if an activation sets %s, but not on a clone', async (_, byHook, atBoot) => {
  const machine = new Machine();
  await machine.boot(() => machine.set(byHook));
  await machine.boot(() => {});
  machine.set(atBoot);
  expect(await machine.identityWith()).toBe(identity);
  await machine.boot();
  expect(await machine.identityWith()).toBe(identity);
  expect(await machine.identityWith({ hostname: 'copy', fqdn: undefined, staticNames: ['copy'] })).toBe(
    'copy',
  );
});

test('keeps the identity if a hook applies a name that was already in /etc/hostname', async () => {
  const machine = new Machine();
  machine.set({ staticNames: ['shop'] });
  await machine.boot(() => machine.set({ hostname: 'shop' }));
  expect(await machine.identityWith()).toBe(identity);
});

test('does not take a name that was set between activations for a delivered one', async () => {
  const machine = new Machine();
  await machine.boot(() => {});
  machine.set({ hostname: 'manual', staticNames: ['manual'] });
  await machine.boot(() => {});
  expect(await machine.identityWith()).toBe('manual');
});

test('forgets a delivered name once the next one is in use', async () => {
  const machine = new Machine();
  await machine.boot(() => machine.set({ hostname: 'first' }));
  await machine.boot(() => machine.set({ staticNames: ['second'] }));
  expect(await machine.identityWith()).toBe(identity);
  machine.set({ hostname: 'second' });
  await machine.boot();
  expect(await machine.identityWith()).toBe(identity);
  expect(await machine.identityWith({ hostname: 'first' })).toBe('first');
});

test('accepts a new name after a crash during an activation, but only on the same machine', async () => {
  const machine = new Machine();
  await new Promise<void>((crash) => void machine.boot(() => new Promise(() => crash())));
  machine.set({ hostname: 'shop' });
  expect(await machine.identityWith()).toBe(identity);
  expect(await machine.identityWith({ machineId: 'b' })).toBe('shop');
  expect(await machine.identityWith({ productUuid: otherUuid })).toBe('shop');
  await machine.boot();
  expect(await machine.identityWith()).toBe(identity);
  expect(await machine.identityWith({ hostname: 'copy' })).toBe('copy');
});

test('keeps the identity if a hook renames the machine, resets its ID and reboots', async () => {
  const machine = new Machine();
  const hook = () => {
    machine.set({ hostname: 'shop' });
    throw new Error('reboot');
  };
  await expect(machine.boot(hook)).rejects.toThrow('reboot');
  expect(await machine.identityWith({ machineId: 'b' })).toBe(identity);
});

test('accepts the name in a file that an older agent has installed, unless the file was edited', async () => {
  const machine = new Machine();
  const path = join(machine.stateDir, 'etc/hostname');
  mkdirSync(join(path, '..'));
  machine.files = [{ path, sha256: hash('sha256', 'shop') }];
  writeFileSync(path, 'shop');
  expect(await machine.identityWith({ hostname: 'shop' })).toBe(identity);
  writeFileSync(path, 'copy');
  expect(await machine.identityWith({ hostname: 'copy' })).toBe('copy');
});

test("does not give the identity to a clone in another domain after delivering the node's short name", async () => {
  const machine = new Machine();
  machine.set({ hostname: identity });
  await machine.boot(() => machine.set({ staticNames: ['web1'] }));
  const fqdn = 'web1.example.org';
  expect(await machine.identityWith({ hostname: 'web1', fqdn })).toBe(identity);
  expect(await machine.identityWith({ hostname: 'web1', fqdn, machineId: 'b' })).toBe(identity);
  expect(await machine.identityWith({ hostname: 'web1', fqdn, machineId: 'b', productUuid: otherUuid })).toBe(
    fqdn,
  );
  expect(await machine.identityWith({ hostname: fqdn, fqdn })).toBe(fqdn);
});

test("does not give the identity to a clone that has the name in a guest's file", async () => {
  const machine = new Machine();
  const path = join(machine.stateDir, 'guest/etc/hostname');
  mkdirSync(join(path, '..'), { recursive: true });
  writeFileSync(path, 'web2');
  machine.files = [{ path, sha256: hash('sha256', 'web2') }];
  writeJournal(machine.stateDir, { ...readJournal(machine.stateDir), machine_id: 'a' });
  await machine.boot(() => {});
  expect(await machine.identityWith({ hostname: 'web2', machineId: 'b' })).toBe('web2');
});

test.each([
  ['\ufeff# From the site\r\n\r\n  Shop.example.net. \r\n', ['shop.example.net']],
  ['shop_a1\n', ['shop_a1', 'shopa1']],
  ['a'.repeat(70), ['a'.repeat(70), 'a'.repeat(64)]],
  ['localhost\n', []],
  ['', []],
])('reads the host name in %j', (text, names) => {
  expect(namesInHostnameFile(text)).toEqual(names);
});
