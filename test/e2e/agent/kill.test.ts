import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { snapshot } from '../../support/directory-snapshot.ts';
import { Site, slipway } from './site.ts';

const preload = new URL('./kill-at.mjs', import.meta.url).href;
const maxKillPoints = 60;
/** The distance between the points that are tried. */
const stride = Number(process.env.KILL_STRIDE ?? 1);

/**
 * Provisions a new node and kills its agent at one point. Then starts the agent again, cut off from discovery.
 *
 * @returns which files the node has afterwards, or undefined if the agent finished before that point
 */
async function killAt(site: Site, point: number, activate: string): Promise<string | undefined> {
  const directory = site.newDirectory(`${point}/node`);
  for (const name of ['a', 'b', 'sub']) writeFileSync(join(directory, name), 'old');
  // An earlier configuration created the file sub, which now becomes a directory.
  const journal = JSON.stringify({ format: 1, created: [join(directory, 'sub')], originals: [] });
  writeFileSync(join(site.newDirectory(`${point}/state`), 'activation.json'), journal);
  const old = snapshot(directory);
  const settings = {
    SLIPWAY_IDENTITY: `n${point}`,
    SLIPWAY_CONFIG_DIR: directory,
    SLIPWAY_STATE_DIR: join(directory, '../state'),
    SLIPWAY_HOOKS_ACTIVATE: activate,
    SLIPWAY_HOOKS_CHECK: activate,
    SLIPWAY_HOOKS_TIMEOUT: activate === 'true' ? '1m' : '1s',
  };
  const agent = site.agent({ ...settings, KILL_AT: String(point), NODE_OPTIONS: `--import=${preload}` });
  const secondBoot = agent.logged(/"provisioning":/, 2).catch(() => {});
  if ((await Promise.race([agent.exited, secondBoot])) !== 'SIGKILL') {
    await agent.stop('SIGKILL');
    return undefined;
  }

  // As early in a boot, before any service starts.
  const recovered = await slipway(
    ['agent', 'recover', '--config', join(site.directory, 'agent.yaml')],
    settings,
  );
  expect(recovered, `point ${point}`).toMatchObject({ code: 0 });
  const contents = ['a', 'b', existsSync(join(directory, 'sub/c')) ? 'sub/c' : 'sub'].map((path) =>
    readFileSync(join(directory, path), 'utf8'),
  );
  expect(new Set(contents).size, `point ${point}`).toBe(1);

  const next = site.agent({ ...settings, SLIPWAY_DISCOVERY: '127.0.0.1:1' });
  await next.logged(/"provisioning":/);
  await next.stop('SIGKILL');
  const files = snapshot(directory);
  if (next.output.includes('"provisioning":true')) {
    expect(files, `point ${point}`).toEqual(old);
    return 'old';
  }
  const isNew = expect.stringMatching(/ new$/);
  const exists = expect.any(String);
  expect(files, `point ${point}`).toEqual({
    a: isNew,
    b: isNew,
    sub: exists,
    'sub/c': isNew,
    'server.jwt': exists,
    'server.seed': exists,
  });
  return 'new';
}

test.each([
  ['commit and activation', 'true', ['old', 'new']],
  ['a rollback', 'false', ['old']],
])(
  'an agent killed at any point of %s has all old or all new files',
  { timeout: 600_000 },
  async (_name, activate, expected) => {
    const site = await Site.start();
    site.reply({ files: ['a', 'b', 'sub/c'].map((path) => ({ path, content: 'new' })) });
    const results: (string | undefined)[] = [];
    for (let point = 1; point < maxKillPoints && !results.includes(undefined); point += 3 * stride) {
      results.push(
        ...(await Promise.all([0, 1, 2].map((offset) => killAt(site, point + offset * stride, activate)))),
      );
    }
    expect(results.indexOf(undefined) * stride).toBeGreaterThan(12);
    expect([...new Set(results)]).toEqual([...expected, undefined]);
  },
);
