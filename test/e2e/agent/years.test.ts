// Ages a site from `init` and its real agents, by moving the wall clock of their processes with libfaketime.

import { spawnSync } from 'node:child_process';
import { cpSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { until } from '../../../cli/demo/launch/until.ts';
import { formatStatements } from '../../../shared/trust/ca-statement.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Site, slipway, timeoutMs } from './site.ts';

/** Preloaded directly, because the faketime command does not forward signals. */
const library =
  spawnSync('faketime', ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD']).stdout?.toString().trim() ?? '';

/** A running process sees a new offset after this long, because libfaketime counts the age of its cache in whole seconds. */
const offsetCacheMs = 2_000;

async function ageingSite(discoverySettings = {}) {
  const file = join(temporaryDirectory(), 'offset');
  let offsetSeconds = 0;
  const setAge = (years: number) => {
    offsetSeconds = years * 366 * 86_400;
    writeFileSync(`${file}.new`, `+${offsetSeconds}\n`);
    renameSync(`${file}.new`, file);
  };
  setAge(0);
  const time = {
    LD_PRELOAD: library,
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_CACHE_DURATION: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
  const site = await Site.start(time, {
    ...time,
    SLIPWAY_REPORT_INTERVAL: '1s',
    SLIPWAY_CHECK_IN_INTERVAL: '2s',
    ...discoverySettings,
  });
  const path = (name: string) => join(site.directory, name);
  const image = (name: string) => join(site.root, 'image', name);
  for (const name of ['provisioning.jwt', 'certs/ca.pem']) cpSync(path(name), image(name));
  const certificate = { directory: join(site.root, '{{ identity }}/config/tls') };
  writeFileSync(
    path('profiles.yaml'),
    JSON.stringify({ profiles: [{ name: 'all', match: { identity: '*' }, certificate }] }),
  );
  await site.provisioner.logged(/profiles_reloaded/);

  const agent = (name: string) =>
    site.namedAgent(name, {
      ...time,
      SLIPWAY_JWT_FILE: image('provisioning.jwt'),
      ...(name.includes('file') && { SLIPWAY_CA: image('certs/ca.pem') }),
      ...(name.includes('dialled') && { SLIPWAY_CALL_HOME: 'false' }),
    });
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await slipway(args, { ...time, ...site.operatorEnv });
    expect(code, stdout + stderr).toBe(0);
  };
  const untilValid = async (name: string) => {
    const tls = (each: string) => join(site.root, name, 'config/tls', each);
    const now = () => Math.ceil(Date.now() / 1000) + offsetSeconds;
    const verify = () =>
      spawnSync('openssl', ['verify', '-attime', String(now()), '-CAfile', tls('ca.pem'), tls('cert.pem')]);
    await until(() => verify().status === 0, {
      what: `a valid certificate on ${name}`,
      timeoutMs,
      everyMs: 500,
    });
  };
  const expireAndRenew = async () => {
    setAge(10.5);
    for (const service of [site.discovery, site.provisioner]) await service.logged(/tls_certificate_expired/);
    await run('certs', 'renew', '--site', site.directory);
  };
  return { site, path, setAge, agent, run, untilValid, expireAndRenew };
}

describe.skipIf(library === '')('a site from init', { timeout: 400_000 }, () => {
  test('renews for five years unattended, and recovers in year eleven with one command', async () => {
    const { site, setAge, agent, run, untilValid, expireAndRenew } = await ageingSite();
    let running = agent('running-file');
    const off = agent('off');
    await site.confirmed(2);
    await off.stop();
    for (const year of [1, 2, 3, 4, 5]) {
      // A running agent would wait 20 s between renewals.
      await running.stop();
      setAge(year);
      // An agent that is a year ahead of the services would use up its early renewal.
      await sleep(offsetCacheMs);
      running = agent('running-file');
      await site.provisioner.logged(/"update_confirmed"/, year);
      await untilValid('running-file');
    }
    await run('fleet');
    await expireAndRenew();
    agent('off');
    await Promise.all(['running-file', 'off'].map(untilValid));
    await run('fleet');
  });

  test.for([false, true])(
    'recovers every kind of agent (earlier statement: %s)',
    { tags: 'extended' },
    async (isStated) => {
      const { site, path, agent, run, untilValid, expireAndRenew } = await ageingSite();
      const names = ['off-file', 'running', 'running-dialled'];
      const agents = names.map(agent);
      await site.confirmed(names.length);
      if (isStated) {
        await run(
          'ca',
          'trust',
          path('certs/ca.pem'),
          '--key',
          path('certs/ca-key.pem'),
          '--site',
          site.directory,
        );
        await Promise.all(agents.map((each) => each.logged(/ca_statement_accepted/)));
      }
      await agents[0]?.stop();
      await expireAndRenew();
      agent('off-file');
      await Promise.all(names.map(untilValid));
    },
  );

  test('recovers a pinned agent with an open stream if discovery has no statements', {
    tags: 'extended',
  }, async () => {
    const empty = join(temporaryDirectory(), 'statements.json');
    writeFileSync(empty, formatStatements([]));
    const { site, agent, untilValid, expireAndRenew } = await ageingSite({ SLIPWAY_CA_STATEMENTS: empty });
    agent('running');
    await site.confirmed();
    await expireAndRenew();
    await untilValid('running');
  });
});
