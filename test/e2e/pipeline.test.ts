// Runs the manual's pipeline as it is written, without a terminal, against a production site with real agents.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { joinWords } from '../../shared/process/shell-words.ts';
import { patiently, productionSite } from '../support/e2e/production-site.ts';
import { startProcess } from '../support/e2e/site-processes.ts';
import { gitEnv, Repository } from '../support/git-repository.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const guide = readFileSync(join(projectRoot(), 'docs/guides/change-the-fleet.md'), 'utf8');
const section = guide.split(/^## /m).find((each) => each.startsWith('Apply from a pipeline')) ?? '';
const [pullRequestJob = 'false', mergeJob = 'false'] = [...section.matchAll(/```sh\n(.*?)```/gs)].map(
  ([, script]) => script,
);

const rows = 'identity,role\nweb-1.example.net,web\nweb-2.example.net,web\ndb-1.example.net,held\n';
const shallow = ['--depth', '1'];

/** @param directory has a directory for each node's service */
const filesFor = (directory: string) => ({
  'profiles.yaml': `data: nodes.csv
profiles:
  - { name: held, match: { data: { role: held } }, defer: not delivered yet }
  - name: web
    match: { data: { role: web } }
    secrets: [password]
    files:
      - { path: "${directory}/{{ identity }}/motd", template: motd }
      - { path: password, content: "{{ secrets.password }}" }
    services:
      app:
        paths: ["${directory}/{{ identity }}"]
        activate: grep -qv broken ${directory}/{{ identity }}/motd
`,
  'nodes.csv': rows,
  motd: 'one\n',
});

/** The runner's files in `~/.config`. Without git's, the clone of a job cannot reach its remote. */
const runnerFiles = {
  'git/config': '[url "file://"]\ninsteadOf = origin:\n',
  'slipway/current-context': 'own\n',
  'slipway/contexts/own.json': '{ "insecure": true }\n',
};

/** Runs a job in a clone, and checks that it leaves no key, and keeps the runner's settings. */
async function runJob(script: string, clone: Repository, variables: Record<string, string> = {}) {
  const home = temporaryDirectory();
  const bin = join(home, 'bin');
  mkdirSync(bin);
  const command = joinWords([process.execPath, builtFile('cli/main.js')]);
  writeFileSync(join(bin, 'slipway'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  const config = join(home, '.config');
  for (const [name, text] of Object.entries(runnerFiles)) {
    mkdirSync(dirname(join(config, name)), { recursive: true });
    writeFileSync(join(config, name), text);
  }
  const url = clone.git('config', 'remote.origin.url');
  clone.git('config', 'remote.origin.url', url.replace(/^file:\/\//, 'origin:'));
  const directories = { HOME: home, XDG_CONFIG_HOME: '', TMPDIR: home, GIT_CONFIG_GLOBAL: undefined };
  const env = { ...gitEnv, ...directories, PATH: `${bin}:${gitEnv.PATH}`, ...variables };
  const job = startProcess('sh', ['-ec', script], { cwd: clone.directory, env });
  const code = await job.exitCode;
  const left = readdirSync(home, { recursive: true, encoding: 'utf8' });
  expect(left.filter((name) => name.endsWith('/key.pem'))).toEqual([]);
  for (const [name, text] of Object.entries(runnerFiles))
    expect(readFileSync(join(config, name), 'utf8')).toBe(text);
  expect(readdirSync(join(config, 'slipway/contexts'))).toEqual(['own.json']);
  return { code, output: job.output() };
}

function ended(code: number, text: string | RegExp) {
  return { code, output: expect.stringMatching(text) };
}

function pullRequest(edits: Record<string, string>, cloneFlags: readonly string[]) {
  const origin = Repository.create(filesFor('/etc/app'));
  origin.git('checkout', '-b', 'change');
  origin.commit(edits);
  return runJob(pullRequestJob, origin.clone('--branch', 'change', ...cloneFlags));
}

test('a pull request is checked, rehearsed and compared in a shallow clone', {
  timeout: 200_000,
}, async () => {
  expect(await pullRequest({ motd: 'two\n' }, shallow)).toEqual(
    ended(0, /2 of 3 nodes confirmed.*1 deferred.*-one\n\+two\n.*2 nodes changed, 1 unchanged/s),
  );
});

test('a pull request passes in a full clone, and fails for conflict markers or a lost profile', {
  timeout: 200_000,
  tags: 'extended',
}, async () => {
  expect(await pullRequest({ motd: 'two\n' }, [])).toEqual(ended(0, '2 nodes changed, 1 unchanged'));
  const conflict = { motd: '<<<<<<< a\none\n=======\ntwo\n>>>>>>> b\n' };
  expect(await pullRequest(conflict, [])).toEqual(ended(2, 'motd has the markers of a merge conflict'));
  const misspelt = { 'nodes.csv': rows.replace(',web', ',wbe') };
  expect(await pullRequest(misspelt, [])).toEqual(ended(1, 'web-1.example.net: no profile matches'));
});

test("git keeps the runner's settings until the merge job ends", async () => {
  const script = mergeJob.replaceAll(/^slipway .*$/gm, 'git ls-remote origin');
  const clone = Repository.create(filesFor('/etc/app')).clone();
  expect(await runJob(script, clone)).toEqual(ended(0, 'refs/heads/main'));
});

test('merges reach the nodes in the order of their commits', { timeout: 400_000 }, async () => {
  const site = await productionSite();
  const { root, address, ok, json, boot } = site;
  const accessFile = join(root, 'pipeline.json');
  const addresses = ['--provisioner', address];
  await ok('operator', 'add', 'ci', '--admin', '--site', site.site, '--output', accessFile, ...addresses);
  writeFileSync(join(site.site, 'secrets/password'), 'secret', { mode: 0o600 });
  site.start();
  await site.hasProblems(['ENROLMENT_CLOSED', 'NO_REVISION']);
  await ok('identity', 'open', '--yes');

  const origin = Repository.create(filesFor(root));
  /** Returns the clone that the job of a new commit has. */
  const merge = (edits: Record<string, string>, cloneFlags = shallow) => {
    origin.commit(edits);
    return origin.clone(...cloneFlags);
  };
  const apply = (clone: Repository) => runJob(mergeJob, clone, { ACCESS_FILE: accessFile });
  const motd = (node: string) => readFileSync(join(root, `${node}.example.net/motd`), 'utf8');
  const siteCommit = async () => (await json('profiles', 'history')).revisions[0].commit;
  const tooOld = ended(1, /is older than the site's commit.*nothing was published/s);

  expect(await apply(merge({}))).toEqual(
    ended(0, /Change: Change the files \(commit \w+, by test\).*Change \w+ started/s),
  );
  const userData = await ok('user-data', '--managed', '--uses', '2');
  boot('a', userData, 'web-1.example.net');
  const second = boot('b', userData, 'web-2.example.net');
  await site.shows(/web-1.*web-2/s, 'fleet', '--state', 'confirmed');

  // Two jobs run in the wrong order.
  const late = merge({ motd: 'two\n' });
  const lateAndFull = origin.clone();
  expect(await apply(merge({ motd: 'three\n' }, []))).toEqual(ended(0, '2 updated'));
  expect(await apply(late)).toEqual(tooOld);
  expect(await apply(lateAndFull)).toEqual(tooOld);
  expect([motd('web-1'), motd('web-2')]).toEqual(['three\n', 'three\n']);

  // A revert overtakes its commit, and a later change is undone.
  const reverted = merge({ motd: 'mistake\n' });
  const revert = merge({ motd: 'three\n' });
  expect(await apply(revert)).toEqual(ended(0, 'is already current'));
  expect(await apply(merge({ motd: 'broken\n' }))).toEqual(
    ended(1, /undoes change.*withdraws 1 change:\n {2}\w+ Change the files/s),
  );
  expect(await siteCommit()).toBe(revert.head);
  expect(await apply(reverted)).toEqual(tooOld);

  // A node is switched off.
  await second.stop();
  expect(await apply(merge({ motd: 'four\n' }))).toEqual(ended(0, 'web-2.example.net absent'));
  expect([motd('web-1'), motd('web-2'), await siteCommit()]).toEqual(['four\n', 'three\n', origin.head]);
  boot('b', userData, 'web-2.example.net');
  await expect.poll(() => motd('web-2'), patiently).toBe('four\n');

  // A merge freezes a node, but cannot take a node's profile away.
  const frozen = rows.replace('web-1.example.net,web', 'web-1.example.net,held');
  const lost = frozen.replace(',web', ',wbe');
  expect(await apply(merge({ 'nodes.csv': lost }))).toEqual(ended(1, 'breaks 1 configured node'));
  expect(await apply(merge({ 'nodes.csv': frozen, motd: 'five\n' }))).toEqual(
    ended(0, 'freezes 1 configured node'),
  );
  expect([motd('web-1'), motd('web-2')]).toEqual(['four\n', 'five\n']);
});
