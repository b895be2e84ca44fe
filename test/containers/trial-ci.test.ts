// Uses the trial site as a team would: in parallel CI jobs, with a checkout of its own profiles, and after an upgrade.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { startProcess } from '../support/e2e/site-processes.ts';
import { previousRelease } from '../support/previous-release.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { run } from '../support/user-shell.ts';
import { describeWithCompose } from './compose.ts';
import { blocksUnder } from './guide.ts';
import { cloneForTrial } from './trial-clone.ts';

const timeout = 20 * 60_000;
const ready = 'docker compose exec -T admin ready';
const admin = 'docker compose exec -T admin slipway';

describeWithCompose('the trial site of a team', 'every', (command) => {
  async function newClone() {
    const clone = await cloneForTrial(command);
    onTestFinished(clone.remove);
    return clone;
  }

  test('runs in two jobs at once on a busy machine, and each reads its own site', { timeout }, async () => {
    const [job = ''] = blocksUnder('test-with-compose', 'Run it in CI');
    const clones = [await newClone(), await newClone()];
    for (let core = 0; core < availableParallelism(); core++)
      startProcess('timeout', [`${timeout / 1000}`, 'sh', '-c', 'while :; do :; done'], {});
    const ownTest = 'node --env-file=trial/env dist/cli/main.js events --last 1 --json';
    const outputs = await Promise.all(clones.map((clone) => clone.run(`${job}\n${ownTest}`)));
    for (const output of outputs) expect(output).toContain('5 of 5 nodes are confirmed');
    const logIds = outputs.map((output) => /"logId": ?"([\w-]+)"/.exec(output)?.[1]);
    expect(new Set(logIds).size).toBe(2);
    expect(logIds).not.toContain(undefined);
  });

  test('takes any checkout of the profiles, and quotes their errors', { timeout }, async () => {
    const clone = await newClone();
    const checkout = join(temporaryDirectory(), 'our profiles');
    cpSync(join(projectRoot(), 'examples/site'), checkout, { recursive: true });
    const inCheckout = (script: string) =>
      run(checkout, 'sh', '-ec', `git() { command git -c safe.directory='*' "$@"; }\n${script}`);
    const commit = 'git -c user.name=Test -c user.email=test@example.net commit --quiet --all --message';
    await inCheckout(`git init --quiet --initial-branch=main; git add .; ${commit} First`);
    await inCheckout(`sed -i s/8443/9443/ profiles.yaml; ${commit} 'Move the web port'`);
    if (process.getuid?.() === 0) await inCheckout('chown -R 4242 .; chmod -R go= .');
    const up = (directory: string) =>
      clone.run(`export PROFILES_DIR='${directory}'\ndocker compose up --build --detach\n${ready}`);

    expect(await up(checkout)).toMatch(/4 of 4 nodes are confirmed.*slipway fleet\n$/s);
    expect(await clone.run(`${admin} profiles history`)).toContain('Move the web port');

    // An older branch adds a secret, and a row that no role has.
    await inCheckout(`git checkout --quiet -b other HEAD~
      sed -i 's/secrets: \\[stats_password/&, api_key/' profiles.yaml
      echo '# {{ secrets.api_key }}' >>templates/haproxy.cfg
      echo spare-1.example.net,spare,192.0.2.99,1,FALSE >>nodes.csv
      ${commit} 'Add a key'`);
    expect(await clone.run(ready)).toContain('Run: docker compose exec admin slipway apply');
    await clone.run(`echo ours | ${admin} secret set db_password; ${admin} apply --yes`);
    const delivered = (node: string, path: string) =>
      clone.run(`docker compose exec -T nodes cat ${node}.example.net/helper-files${path}`);
    expect(await delivered('lb-1', '/etc/haproxy/haproxy.cfg')).toContain('# PLACEHOLDERapikey');
    expect(await delivered('web-1', '/etc/app/pg_service.conf')).toContain('password=ours');

    const linked = `${checkout} linked`;
    await inCheckout(`git worktree add --quiet --detach '${linked}'`);
    expect(await up(linked)).toContain(
      '4 of 5 nodes are confirmed.\nProfiles:   4 configured, 1 deferred or refused, 0',
    );

    const broken = join(temporaryDirectory(), 'broken');
    mkdirSync(broken);
    writeFileSync(
      join(broken, 'profiles.yaml'),
      'profiles: [{ name: all, match: { identity: "*" }, fils: [] }]',
    );
    await expect(up(broken)).rejects.toMatchObject({
      stderr: expect.stringMatching(/The service admin has failed:\n.*fils/s),
    });
    writeFileSync(
      join(broken, 'profiles.yaml'),
      'profiles: [{ name: all, match: { identity: "*" }, refuse: closed }]',
    );
    await expect(clone.run(ready)).rejects.toMatchObject({
      stderr: expect.stringMatching(/Only 0 of 5 nodes are confirmed.*closed/s),
    });
  });

  test('keeps the keys and the events in the volumes of the previous release', { timeout }, async () => {
    const clone = await newClone();
    const earlier = `${clone.directory}/trial/earlier`;
    mkdirSync(earlier, { recursive: true });
    await run(projectRoot(), 'sh', '-c', `git archive ${previousRelease.commit} | tar x -C ${earlier}`);
    // Its images would replace those of the other tests.
    const file = join(earlier, 'docker-compose.yml');
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('image: slipway-', 'image: slipway-earlier-'));
    await clone.run(`export COMPOSE_PROJECT_NAME=$(basename "$PWD" | tr A-Z a-z)
      (cd ${earlier}; docker compose up --build --detach; ${ready})
      docker compose exec -T admin viewer-access | tar x`);
    const firstEvent = async () =>
      JSON.parse(await clone.run('node --env-file=trial/env dist/cli/main.js events --earliest --json'))
        .events[0];
    const before = await firstEvent();

    expect(await clone.run(`docker compose up --build --detach; ${ready}`)).toContain('5 of 5 nodes');
    expect(before).toHaveProperty('sequence', '1');
    expect(await firstEvent()).toEqual(before);
    expect(await clone.run(`${admin} status`)).toContain('is well');
    expect(await clone.run(`${admin} backup site.tar.gz`)).toContain('Backed up');
  });
});
