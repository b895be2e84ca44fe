// Runs the README's sections on Compose and on subscribers, and then the guide "Test with Compose", as they are written.
// The tests share one site, and run in order.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { describeWithCompose } from './compose.ts';
import { blocksUnder, pageText } from './guide.ts';
import { cloneForTrial, type TrialClone } from './trial-clone.ts';

const guide = 'test-with-compose';
const patiently = { timeout: 300_000, interval: 500 };
const recipes = [...pageText(guide).matchAll(/^### (.+)$/gm)].map(([, heading = '']) => heading);

function linesOf(text: string): string[] {
  return text.split('\n').flatMap((line) => line.trim() || []);
}

describeWithCompose('the manual of the trial site', 'every', (command) => {
  let clone: TrialClone;

  beforeAll(async () => {
    clone = await cloneForTrial(command);
  });

  afterAll(() => clone.remove());

  const admin = (args: string) => clone.run(`docker compose exec admin slipway ${args}`);
  const save = (name: string, [program = '']: readonly string[]) =>
    writeFileSync(join(clone.directory, 'trial', name), program);

  // The provisioner's user has the ID 1000, and so can read that developer's private files.
  test.skipIf(process.getuid?.() === 1000)(
    'a clone with private files gets the command that makes them readable',
    async () => {
      await clone.run('chmod -R go= deploy examples; docker compose up --build --detach');
      const output = await clone.run('! docker compose exec admin ready 2>&1');
      const [, remedy = ''] = /provisioner has failed:\n.* run: (.*)/.exec(output) ?? [];
      expect(remedy).toMatch(/^chmod /);
      // The next test shows that this was enough. The inventory's container reads its own directory.
      await clone.run(`docker compose down; ${remedy} examples/inventory`);
    },
  );

  test("the README's commands list the fleet, and give a program on the host its events", async () => {
    const [up = '', fleet = ''] = blocksUnder('README', 'Test with Compose');
    const site = clone.start(up);
    await expect.poll(() => site.output(), patiently).toContain('Next:');
    // Another service can log a line at any time.
    const summary = linesOf(stripVTControlCharacters(site.output()))
      .filter((line) => /^identities\S* +\| /.test(line))
      .map((line) => line.replace(/^.*?\| /, ''));
    expect(summary).toEqual([
      'The trial site is ready: 5 of 5 nodes are confirmed.',
      'Profiles:   2 configured, 0 deferred or refused, 3 left to the helper',
      `Dashboard:  http://127.0.0.1:${clone.ports.DASHBOARD_PORT}/`,
      expect.stringMatching(/^To sign in: docker compose /),
      `Next:       ${fleet.trim()}`,
    ]);
    expect(await clone.run(summary[3]?.replace('To sign in: ', '') ?? '')).toMatch(/^[0-9a-f]{64}\n$/);
    expect(await clone.run(fleet)).toContain('5 nodes: 5 well');

    const [access = '', subscribe = ''] = blocksUnder('README', 'Subscribe to events');
    await clone.run(access);
    save('subscriber.mjs', blocksUnder('README', 'Subscribe to events', 'js'));
    const subscriber = clone.start(subscribe);
    await expect.poll(() => subscriber.output().match(/^NODE_CONFIRMED$/gm), patiently).toHaveLength(5);
    expect(await clone.run('git ls-files --others --exclude-standard')).toBe('');
    await site.stop('SIGINT');
  });

  test('the guide starts the stopped site again, and its viewer can only read', async () => {
    const [start = ''] = blocksUnder(guide, 'Start the site');
    expect(await clone.run(start)).toContain('5 nodes: 5 well');
    // The README's test has run these commands.
    const withoutComments = ([script = '']: readonly string[]) => script.replace(/ +#.*/g, '');
    expect(withoutComments(blocksUnder(guide, 'Watch the events'))).toBe(
      withoutComments(blocksUnder('README', 'Subscribe to events')),
    );
    save('watch.mjs', blocksUnder(guide, 'Watch the events', 'js'));

    await expect(clone.run('node --env-file=trial/env dist/cli/main.js pause')).rejects.toMatchObject({
      code: 5,
    });
    expect(JSON.parse(await admin('operator list --json')).operators).toContainEqual(
      expect.objectContaining({ name: 'site-admin', role: 'admin' }),
    );
  });

  test.each(recipes)('the recipe "%s" gives a subscriber the listed events', async (heading) => {
    const [, watch = ''] = blocksUnder(guide, 'Watch the events');
    const subscriber = clone.start(watch);
    const events = () => linesOf(subscriber.output());
    await expect.poll(events, patiently).toContain('node-00005.swarm.local NODE_CONFIRMED');
    const expected = linesOf(blocksUnder(guide, heading, 'text').join(''));
    expect(events().filter((line) => expected.includes(line))).toEqual([]);

    await clone.run(blocksUnder(guide, heading).join(''));
    await expect.poll(events, patiently).toEqual(expect.arrayContaining(expected));
  });

  test('a reset leaves a site that is well, whatever the recipes did', async () => {
    const [reset = ''] = blocksUnder(guide, 'Reset or remove the site');
    expect(await clone.run(reset)).toContain('10 of 10 nodes are confirmed');
    // The faulty node would otherwise wait for its backoff.
    if ((await admin('fleet --state failed')).includes('faulty')) await admin('provision faulty.swarm.local');
    await expect.poll(() => admin('status').catch(({ stdout }) => stdout), patiently).toContain('is well');
    expect(await admin('fleet --match "node-*" --verbose')).not.toContain('unrequested');
    // A running node would be refused if the site forgot it.
    expect(await admin('identity list')).toContain('mine.swarm.local');
  });

  test('the inventory joins the running site', async () => {
    const logId = async () => JSON.parse(await admin('events --last 1 --json')).logId;
    const before = await logId();
    const [commands = ''] = blocksUnder(guide, 'Test your own subscriber');
    const output = await clone.run(commands.replace(':8080/', `:${clone.ports.INVENTORY_PORT}/`));
    expect(JSON.parse(linesOf(output).at(-1) ?? '')).toContainEqual(
      expect.objectContaining({ identity: 'node-00001.swarm.local', profile: 'web' }),
    );
    expect(before).toEqual(expect.any(String));
    expect(await logId()).toBe(before);
  });

  test('the guide replaces the profiles and the nodes with those of examples/site', async () => {
    const [commands = ''] = blocksUnder(guide, 'Test your own profiles');
    expect(await clone.run(commands)).toMatch(/4 of 4 nodes are confirmed.*^db-1\.example\.net +well +db@/ms);
    expect(await admin('fleet')).not.toContain('node-0000');
    const file = '/var/lib/slipway/web-1.example.net/helper-files/etc/app/pg_service.conf';
    expect(await clone.run(`docker compose exec nodes cat ${file}`)).toContain('password=PLACEHOLDER');
  });

  test('the last command removes every container and volume of the trial site', async () => {
    const [, remove = ''] = blocksUnder(guide, 'Reset or remove the site');
    const label = `label=com.docker.compose.project=$(basename "$PWD" | tr A-Z a-z)`;
    const list = `docker ps --all --quiet --filter "${label}"; docker volume ls --quiet --filter "${label}"`;
    expect(await clone.run(list)).toContain('_authority');
    await clone.run(remove);
    expect(linesOf(await clone.run(list))).toEqual([expect.stringMatching(/_inventory-trust$/)]);
  });
});
