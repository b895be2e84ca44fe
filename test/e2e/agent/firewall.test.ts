import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { Nat, natAddresses, whyNoNat } from '../../support/e2e/nat.ts';
import { initNetworkedTrial } from '../../support/networked-trial.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Service, Site, slipway, timeoutMs } from './site.ts';

/** Established connections continue, as with most firewalls. */
const rules = `table inet site {
  chain output {
    type filter hook output priority 0;
    ct state established accept
    ip daddr ${natAddresses.site} drop
  }
}
`;

/** Starts a site with two managed nodes, of which n1 has a network namespace of its own. */
async function open(reconnectTimeout: string) {
  const nat = new Nat();
  const root = temporaryDirectory();
  const site = join(root, 'site');
  await initNetworkedTrial(site, natAddresses.site);
  const run = (name: string, role: 'site' | 'node', env = {}) =>
    new Service([name, '--config', join(site, `${name}.yaml`)], env, nat.enter(role));
  const operator = async (...args: string[]) => {
    const env = {
      SLIPWAY_PROVISIONER: '127.0.0.1:7420',
      SLIPWAY_TLS_CERT: join(site, 'certs/operator.pem'),
      SLIPWAY_TLS_KEY: join(site, 'certs/operator-key.pem'),
      SLIPWAY_TLS_CA: join(site, 'certs/ca.pem'),
    };
    const { code, stdout, stderr } = await slipway(args, env, nat.enter('site'));
    return { code, stdout, stderr, text: stdout.replaceAll(/\s+/g, ' ') };
  };
  const edit = (motd: string, hooks?: object) => {
    const files = [
      { path: 'motd', content: motd },
      ...(hooks ? [{ path: `${root}/firewall/rules`, content: rules }] : []),
    ];
    const services = hooks && { firewall: { paths: [`${root}/firewall`], ...hooks } };
    const profile = { name: 'all', match: { identity: 'n*' }, files, services };
    writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  };
  const agent = (name: string, role: 'site' | 'node') =>
    run('agent', role, {
      SLIPWAY_IDENTITY: name,
      SLIPWAY_MANAGED: 'true',
      SLIPWAY_STATE_DIR: join(root, `${name}-state`),
      SLIPWAY_CONFIG_DIR: join(root, name),
    });
  edit('old');
  const discovery = run('discovery', 'site');
  const provisioner = run('provisioner', 'site', {
    SLIPWAY_IDENTIFY_TIMEOUT: '30s',
    SLIPWAY_RECONNECT_TIMEOUT: reconnectTimeout,
  });
  await discovery.logged(/"started"/);
  const n1 = agent('n1', 'node');
  agent('n2', 'site');
  await provisioner.logged(/"node_confirmed"/, 2);
  const motds = () => ['n1', 'n2'].map((name) => readFileSync(join(root, name, 'motd'), 'utf8'));
  return { nat, root, run, operator, edit, motds, discovery, provisioner, n1 };
}

test.skipIf(whyNoNat())('a node undoes a new firewall that cuts it off, and the rollout stops', async () => {
  const { nat, root, operator, edit, motds } = await open('5s');
  const activate = `nft -f ${root}/firewall/rules`;
  edit('new', { activate });
  await expect
    .poll(async () => (await operator('plan')).text)
    .toContain('no hook could undo the new service firewall');
  expect((await operator('update', '--all', '--dry-run')).stderr).toContain('no hook could undo a new');
  edit('new', { activate, deactivate: 'nft delete table inet site' });
  await expect
    .poll(async () => (await operator('plan')).text)
    .toMatch(/Runs the hooks of: firewall\. n1, n2/);

  const { code, stdout } = await operator('update', '--all', '--yes', '--json');
  expect(code).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject({
    state: 'STOPPED',
    results: [{ identity: 'n1', reason: 'ACTIVATION_FAILED' }],
    untouched: ['n2'],
  });
  expect(motds()).toEqual(['old', 'old']);
  expect(existsSync(join(root, 'firewall/rules'))).toBe(false);
  expect(nat.run('node', 'nft list tables')).toBe('');
  expect((await operator('why', 'n1')).text).toContain('could not connect to its site after the update');

  edit('fixed');
  expect(await operator('update', '--all', '--yes')).toMatchObject({ code: 0 });
  expect(motds()).toEqual(['fixed', 'fixed']);
});

test.skipIf(whyNoNat())(
  'an update stays if discovery restarts during the check, even without a provisioner',
  { tags: 'extended' },
  async () => {
    const { run, operator, edit, motds, discovery, provisioner, n1 } = await open('2m');
    edit('new', { activate: `sleep 3; kill -KILL ${discovery.pid} ${provisioner.pid}` });
    await operator('update', '--match', 'n1', '--yes', '--detach');
    await n1.logged(/reconnect_check_started/);
    run('discovery', 'site');
    await n1.logged(/activation_succeeded/, 2);
    await run('provisioner', 'site').logged(/"update_confirmed"/);
    expect(motds()).toEqual(['new', 'old']);
  },
);

test.skipIf(whyNoNat())(
  "a node stops the machine's own firewall if only deactivate removes the new rule",
  async () => {
    const { nat, root, operator, edit, motds } = await open('3s');
    mkdirSync(join(root, 'firewall'));
    writeFileSync(join(root, 'firewall/rules'), 'table inet site {}\n');
    edit('new', { activate: `nft -f ${root}/firewall/rules`, deactivate: 'nft delete table inet site' });
    const { stdout } = await operator('update', '--match', 'n1', '--yes', '--json');
    expect(JSON.parse(stdout).results).toMatchObject([{ reason: 'ACTIVATION_FAILED' }]);
    expect(motds()).toEqual(['old', 'old']);
    expect(nat.run('node', 'nft list ruleset')).toMatch(/^table inet site \{\s*\}\s*$/);
    expect((await operator('why', 'n1')).text).toContain('the change cut it off');
  },
);

test.skipIf(whyNoNat()).each(['discovery', 'both services'])(
  'an update that is rolled back during an outage of %s does not count against its content',
  async (down) => {
    const { root, run, operator, edit, motds, discovery, provisioner, n1 } = await open('3s');
    const pids = down === 'discovery' ? [discovery.pid] : [discovery.pid, provisioner.pid];
    edit('new', {
      activate: `if mkdir ${root}/once; then sleep 3; kill -KILL ${pids.join(' ')}; fi`,
      rollback: 'true',
    });
    await operator('update', '--all', '--yes', '--detach');
    await n1.logged(/activation_failed/);
    await run('discovery', 'site').logged(/"started"/);
    const next =
      down === 'discovery' ? provisioner : run('provisioner', 'site', { SLIPWAY_RECONNECT_TIMEOUT: '3s' });
    await next.logged(/"update_failed"/);

    expect((await operator('why', 'n1')).text).toMatch(/because discovery was down.*slipway update n1/);
    expect((await operator('plan')).text).toContain('To apply the changes, run: slipway update');
    expect(await operator('update', '--all', '--yes')).toMatchObject({ code: 0 });
    expect(motds()).toEqual(['new', 'new']);
  },
);

test('a plan and an update warn about a blocked port only for the node that the site dials', {
  tags: 'extended',
  timeout: 600_000,
}, async () => {
  const site = await Site.start();
  const operator = async (...args: string[]) => {
    const { stdout, stderr } = await site.operator(...args);
    return `${stdout} ${stderr}`.replaceAll(/\s+/g, ' ');
  };
  const { port } = await freePorts(['port']);
  const dialled = { SLIPWAY_CALL_HOME: 'false', SLIPWAY_CALL_HOME_KEEP_OPEN: 'false' };
  site.namedAgent('calling', { SLIPWAY_MANAGED: 'true' });
  site.namedAgent('direct', { SLIPWAY_MANAGED: 'true', SLIPWAY_LISTEN: `127.0.0.1:${port}`, ...dialled });
  await site.confirmed(2);

  const directory = join(site.root, 'firewall');
  const files = [{ path: `${directory}/rules`, content: rules }];
  const services = { firewall: { paths: [directory], activate: 'true', deactivate: 'true' } };
  const profiles = [{ name: 'all', match: { identity: '*' }, files, services }];
  writeFileSync(join(site.directory, 'profiles.yaml'), JSON.stringify({ profiles }));
  await expect
    .poll(() => operator('plan'), { timeout: timeoutMs })
    .toMatch(/firewall\. calling, direct .* Warning: 1 dialled node \(direct\)/);
  expect(await operator('update', '--all', '--dry-run')).toContain('warning: 1 dialled node (direct)');
  expect(await operator('plan', 'calling')).not.toContain('dialled');
});
