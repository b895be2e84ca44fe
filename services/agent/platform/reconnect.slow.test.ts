import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cutOffPrefix, rollbackFailedPrefix } from '../../../shared/model/activation-failure.ts';
import { boundCall, deliver } from '../../../test/support/agent-updates.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { readStatus } from '../control/state-dir.ts';
import { formatStatus } from '../control/status.ts';
import { readJournal } from './journal.ts';

type Services = Record<string, Record<string, string>>;

const block = 'touch $ROOT/blocked';
const unblock = 'rm -f $ROOT/blocked';

/** A managed node that cannot connect to its site while the file `blocked` exists. Each service gets one file. */
class Machine extends LinuxAgentHarness {
  readonly blocked = join(this.root, 'blocked');
  probes = 0;

  async enrol(services: Services = {}): Promise<this> {
    const pass = async () => undefined;
    this.hasNodeKey = true;
    this.platformOptions = {
      management: {
        architecture: undefined,
        prepare: pass,
        verify: pass,
        commit: pass,
        driftedPaths: () => [],
        takeFallback: () => undefined,
        preventUnsafeFallback: () => {},
      },
      probe: async () => {
        this.probes++;
        return this.isBlocked ? 'site:7410: no route' : undefined;
      },
    };
    await this.boot();
    await deliver(this.agent, boundCall(this.newCall()), this.#configuration(services, 'old'));
    await this.boot();
    this.takeHooks();
    return this;
  }

  get isBlocked(): boolean {
    return existsSync(this.blocked);
  }

  async update(services: Services, changes = {}): Promise<void> {
    await deliver(this.agent, boundCall(this.newCall(), 'update'), {
      ...this.#configuration(services, 'new'),
      ...changes,
    });
    await this.boot();
  }

  takeHooks(): string[] {
    const log = join(this.root, 'hooks');
    const lines = existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n') : [];
    rmSync(log, { force: true });
    return lines;
  }

  #configuration(services: Services, content: string) {
    const definitions = Object.entries(services).map(([name, hooks]) => {
      const logged = Object.entries(hooks).map(([hook, command]) => [
        hook,
        `echo ${name}.${hook} >>$ROOT/hooks; ${command}`,
      ]);
      return [name, { paths: [join(this.allowed, name)], ...Object.fromEntries(logged) }];
    });
    return {
      files: [
        this.file('motd', content),
        ...Object.keys(services).map((name) => this.file(`${name}/conf`, content)),
      ],
      managedJson: JSON.stringify({ services: Object.fromEntries(definitions) }),
      reconnectTimeoutMs: 1_000,
    };
  }
}

const reload = `if grep -qs new $APP/fw/conf; then ${block}; else ${unblock}; fi`;

test.each<[string, Services, Services, string[]]>([
  [
    'changes a service',
    { fw: { activate: reload, deactivate: 'true' } },
    { fw: { activate: reload } },
    ['fw.activate', 'fw.activate'],
  ],
  [
    'adds one with a rollback hook',
    {},
    { fw: { activate: block, rollback: unblock, deactivate: 'true' } },
    ['fw.activate', 'fw.rollback'],
  ],
  [
    'adds one with a deactivate hook',
    {},
    { fw: { activate: block, deactivate: unblock } },
    ['fw.activate', 'fw.deactivate'],
  ],
  ['adds one with only an activate hook', {}, { fw: { activate: reload } }, ['fw.activate', 'fw.activate']],
  [
    'drops one',
    { vpn: { activate: unblock, rollback: `${block}; false` } },
    {},
    ['vpn.rollback', 'vpn.activate'],
  ],
])('undoes an update that %s and cuts the node off', async (_, before, after, hooks) => {
  const node = await new Machine().enrol(before);
  const files = node.snapshot();
  await node.update(after);
  expect(await node.failure()).toMatch(new RegExp(`^${cutOffPrefix}.* 1s .*no route$`));
  expect(await node.failureCause()).toBe('CUT_OFF');
  expect(node.takeHooks()).toEqual(hooks);
  expect(node.isBlocked).toBe(false);
  expect(node.snapshot()).toEqual(files);
  expect(readJournal(node.stateDir).unstopped_services ?? []).toEqual([]);
  await node.boot();
  expect(node.takeHooks()).toEqual([]);
});

test.each([block, 'true'])("deactivates a new service after another hook's failure: %s", async (activate) => {
  const node = await new Machine().enrol();
  await node.update({
    fw: { activate, deactivate: unblock },
    web: { activate: 'false', rollback: 'true' },
  });
  expect(await node.failure()).toContain('services.web.activate exited');
  expect(node.takeHooks()).toEqual(['fw.activate', 'web.activate', 'fw.deactivate', 'web.rollback']);
  expect(node.isBlocked).toBe(false);
});

test.each(['false', 'true'])(
  'deactivates a new service whose rollback hook does not help: %s',
  async (rollback) => {
    const node = await new Machine().enrol();
    await node.update({ fw: { activate: block, rollback, deactivate: unblock } });
    expect(node.takeHooks()).toEqual(['fw.activate', 'fw.rollback', 'fw.deactivate']);
    expect(node.isBlocked).toBe(false);
  },
);

test.each([
  ['deactivate', { activate: block, deactivate: 'exit 3' }],
  ['activate', { activate: `test -e $APP/fw/conf || exit 3; ${block}` }],
])('reports a failed rollback if the %s hook cannot undo a new service', async (hook, fw) => {
  const node = await new Machine().enrol();
  await node.update({ fw });
  expect(await node.rollbackFailed()).toBe(true);
  expect(await node.failure()).toMatch(
    new RegExp(`^${rollbackFailedPrefix}services.fw.${hook} exited with code 3.*${cutOffPrefix}`, 's'),
  );
});

const vpn = { activate: 'true', deactivate: 'true' };

test.each<[string, Services, string[]]>([
  ['its new file is wrong', { vpn: { ...vpn, activate: reload.replace('fw', 'vpn') } }, ['vpn.activate']],
  [
    'another new service blocks',
    { fw: { activate: block, deactivate: unblock }, vpn },
    ['fw.deactivate', 'vpn.activate'],
  ],
  [
    'only stopping it helps',
    { vpn: { activate: block, deactivate: unblock } },
    ['vpn.activate', 'vpn.deactivate', 'vpn.activate', 'vpn.deactivate'],
  ],
  ['nothing helps', { vpn: { ...vpn, activate: block } }, ['vpn.activate', 'vpn.deactivate', 'vpn.activate']],
])('stops a service that the machine already had only as a last resort: %s', async (_, services, hooks) => {
  const node = await new Machine().enrol();
  mkdirSync(join(node.allowed, 'vpn'), { mode: 0o755 });
  node.write('vpn/conf', 'original');
  await node.update(services);
  expect(node.read('vpn/conf')).toBe('original');
  expect(node.takeHooks().slice(Object.keys(services).length)).toEqual(hooks);
  const isStopped = hooks.at(-1) === 'vpn.deactivate';
  expect(await node.rollbackFailed()).toBe(isStopped);
  expect((await node.failure())?.includes('services.vpn stays stopped')).toBe(isStopped);
});

test.each([
  ['replaced', unblock, ['activate', 'deactivate', 'activate']],
  ['added', unblock, ['activate', 'deactivate', 'activate']],
  ['added', 'true', ['activate', 'deactivate', 'activate']],
])(
  "an outage leaves the machine's service running if its file was %s (%s)",
  async (how, deactivate, hooks) => {
    const node = await new Machine().enrol();
    node.write(how === 'replaced' ? 'web/conf' : 'web/other', 'original');
    writeFileSync(node.blocked, '');
    await node.update({ web: { activate: 'true', deactivate } });
    expect(node.takeHooks().slice(1)).toEqual(hooks.map((hook) => `web.${hook}`));
    expect([await node.failureCause(), await node.rollbackFailed()]).toEqual(['CUT_OFF', false]);
  },
);

test.each([block, `test -e $APP/fw/conf && ${block}`])(
  "undoes and reports new firewalls in the machine's own directories: %s",
  async (activate) => {
    const node = await new Machine().enrol();
    for (const name of ['fw', 'web']) node.write(`${name}/other`, 'original');
    await node.update({ fw: { activate, deactivate: unblock }, web: vpn });
    expect(node.takeHooks().findLast((hook) => hook.startsWith('web'))).toBe('web.activate');
    expect([node.isBlocked, await node.rollbackFailed()]).toEqual([false, true]);
    expect(readJournal(node.stateDir).unstopped_services).toMatchObject([{ name: 'fw' }]);
  },
);

test.each([
  [{}, 'web.activate'],
  [{ rollback: 'true' }, 'web.rollback'],
])("the machine's service loads its original file if the site returns at once (%j)", async (hooks, last) => {
  const node = await new Machine().enrol();
  node.write('web/conf', 'original');
  const probe = async () => (node.read('web/conf') === 'original' ? undefined : 'connection refused');
  node.platformOptions = { ...node.platformOptions, probe };
  await node.update({ web: { ...vpn, ...hooks } });
  expect(node.takeHooks()).toEqual(['web.activate', last]);
  expect([await node.failureCause(), await node.rollbackFailed()]).toEqual(['CUT_OFF', false]);
});

test.each(['fw/conf', 'fw/other'])(
  'stops a firewall again that loads its rule after the hook has returned, if the machine has %s',
  async (path) => {
    const node = await new Machine().enrol();
    node.write(path, 'original');
    const load = `(sleep 0.5; ${block}; touch $ROOT/loaded) >/dev/null 2>&1 &`;
    const fw = {
      activate: `${unblock} $ROOT/loaded; ${load}`,
      check: 'test -e $ROOT/loaded',
      deactivate: unblock,
    };
    await node.update({ fw }, { reconnectTimeoutMs: 3_000 });
    expect(node.takeHooks().slice(-3)).toEqual(['fw.deactivate', 'fw.activate', 'fw.deactivate']);
    expect(node.isBlocked).toBe(false);
  },
);

test("stops the machine's firewall while a tunnel that gained a file is running", async () => {
  const node = await new Machine().enrol();
  node.write('fw/conf', 'original');
  node.write('vpn/other', 'original');
  const probe = async () => (node.isBlocked || existsSync(join(node.root, 'down')) ? 'no route' : undefined);
  node.platformOptions = { ...node.platformOptions, probe };
  await node.update({
    fw: { activate: block, deactivate: unblock },
    vpn: { activate: 'rm -f $ROOT/down', deactivate: 'touch $ROOT/down' },
  });
  expect(await probe()).toBeUndefined();
  expect(await node.failure()).toContain('services.fw stays stopped');
});

test('keeps a new firewall stopped while it tries the services that the machine had', async () => {
  const node = await new Machine().enrol();
  node.write('fw/other', 'original');
  node.write('vpn/conf', 'original');
  const probe = async () => (node.isBlocked || existsSync(join(node.root, 'route')) ? 'no route' : undefined);
  node.platformOptions = { ...node.platformOptions, probe };
  await node.update({
    fw: { activate: block, deactivate: unblock },
    vpn: { activate: 'touch $ROOT/route', deactivate: 'rm $ROOT/route' },
  });
  expect(await probe()).toBeUndefined();
  expect(await node.failure()).toContain('services.fw stays stopped');
});

test('waits for the network after a reboot between two undo hooks', async () => {
  const node = await new Machine().enrol();
  mkdirSync(join(node.allowed, 'vpn'), { mode: 0o755 });
  node.write('vpn/conf', 'original');
  const rebootAfterUndo = async () => {
    if (existsSync(join(node.root, 'undone'))) node.stopping.abort(new Error('reboot'));
    return 'network is down';
  };
  node.platformOptions = { ...node.platformOptions, probe: rebootAfterUndo };
  const activate = 'grep -q new $APP/vpn/conf || touch $ROOT/undone';
  await expect(node.update({ vpn: { ...vpn, activate } })).rejects.toThrow('reboot');
  expect(node.takeHooks()).toEqual(['vpn.activate', 'vpn.activate']);
  const failures = ['network is down'];
  node.platformOptions = { ...node.platformOptions, probe: async () => failures.pop() };
  await node.boot();
  expect(node.takeHooks()).toEqual([]);
  expect(await node.rollbackFailed()).toBe(false);
});

test('keeps an update if the network returns in time', async () => {
  const node = await new Machine().enrol();
  const updated = node.update({ net: { activate: block } }, { reconnectTimeoutMs: 120_000 });
  await expect.poll(() => node.probes).toBeGreaterThan(0);
  expect(formatStatus(await readStatus(node.stateDir))).toMatch(/^Activating: +update .* within 2m /m);
  rmSync(node.blocked);
  await updated;
  expect((await readStatus(node.stateDir)).pendingUpdate).toBeUndefined();
  expect(await node.failure()).toBeUndefined();
  expect(node.read('motd')).toBe('new');
});

test.each([
  [true, 'old', ['fw.rollback', 'app.activate']],
  [false, 'new', []],
])('repeats the check, and no hook, after a reboot (cut off: %s)', async (isCutOff, content, hooks) => {
  const node = await new Machine().enrol({ app: { activate: 'true', deactivate: 'true' } });
  const { probe } = node.platformOptions;
  const reboot = async () => {
    node.stopping.abort(new Error('reboot'));
    return 'network is down';
  };
  node.platformOptions = { ...node.platformOptions, probe: reboot };
  await expect(node.update({ fw: { activate: block, rollback: unblock } })).rejects.toThrow('reboot');
  expect(node.takeHooks()).toEqual(['app.deactivate', 'fw.activate']);
  if (!isCutOff) rmSync(node.blocked);
  node.platformOptions = { ...node.platformOptions, probe };
  await node.boot();
  expect(node.read('motd')).toBe(content);
  expect(node.takeHooks()).toEqual(hooks);
});

test('does not check a first configuration, a renewal, or an update without a timeout', async () => {
  const node = new Machine();
  writeFileSync(node.blocked, '');
  await node.enrol();
  expect(node.read('motd')).toBe('old');
  await deliver(node.agent, boundCall(node.newCall(), 'renewal'), {
    files: [node.file('motd', 'renewed')],
    reconnectTimeoutMs: 1_000,
  });
  await node.boot();
  expect(node.read('motd')).toBe('renewed');
  await node.update({}, { reconnectTimeoutMs: undefined });
  expect(node.read('motd')).toBe('new');
  expect(node.probes).toBe(0);
});

test.each([0, 3_600_001])('refuses a timeout of %d ms', async (reconnectTimeoutMs) => {
  const node = await new Machine().enrol();
  await expect(node.update({}, { reconnectTimeoutMs })).rejects.toMatchObject({
    refusal: { violations: [{ field: 'reconnect_timeout' }] },
  });
});
