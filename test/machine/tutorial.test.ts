// Follows docs/tutorial.md from a release folder, with its own commands and YAML. It tests HEAD, so commit your changes first.

import { cpSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { projectRoot } from '../../cli/files/project-root.js';
import { inspectRuntime } from '../../packaging/agent/runtime.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { buildRelease } from '../support/agent-release.js';
import { releaseFolder } from '../support/release-folder.js';
import { blocksOf, useMachines } from './machines.js';

const runtime = inspectRuntime(process.execPath);
const block = blocksOf(projectRoot(), 'docs/tutorial.md');

const checkout = '/root/checkout';
const profilesFile = `${checkout}/profiles.yaml`;
const apply = `cd ${checkout} && ${block('slipway apply\n').trim()} --yes`;

const { site, release, machine, serve, boot, ready, confirmed } = useMachines('tutorial');
const web = machine('web-1');
const db = machine('db-1');
const other = machine('mail-1');

beforeAll(async () => {
  cpSync(await releaseFolder(), release, { recursive: true });
  await site.start();
  const [install = '', server = ''] = block('npm install').split('\n');
  await site.runOnline(install);
  await serve(server);

  await site.run(`umask 077; ${block('slipway init')}`);
  await ready();
  await site.run(`mkdir ${checkout}`);
  await site.writeFile(profilesFile, block('profiles:'));
  await site.run(apply);
  await site.run(block('slipway user-data'));
  await boot(web, db, other);
}, 1_500_000);

test('cloud-init accepts the user data, and the token is private and in no log', async () => {
  expect(JSON.parse(await web.run('cat /run/cloud-init/result.json')).v1.errors).toEqual([]);
  await web.run('cloud-init schema --config-file /var/lib/cloud/seed/nocloud/user-data');
  const token = '/etc/slipway/provisioning.jwt';
  expect(
    await web.run(`find /etc /var /run /tmp -xdev -type f -perm -o=r -exec grep -lsFf ${token} {} + || true`),
  ).toBe('');
  expect(await web.succeeds(`{ journalctl; cat /var/log/cloud-init*.log; } | grep -Ff ${token}`)).toBe(false);
});

test('curl and ssh verify the web machine by its certificates', async () => {
  await confirmed('web-1');
  const [curl, ssh] = block('curl').split('\n');
  const strictSsh = `${ssh} -o BatchMode=yes -o StrictHostKeyChecking=yes 2>&1 || true`;
  expect(await site.run(strictSsh)).toContain('Host key verification failed');
  await site.run(block('slipway ca show'));
  expect(await site.run(`${curl} --noproxy '*'`)).toBe('This is web-1.slipway.test.');
  // The site has no account on the machine. Authentication starts only after the host is verified.
  expect(await site.run(strictSsh)).toContain('Permission denied');
});

test('the db machine gets its file and runs no hook', async () => {
  await confirmed('db-1');
  expect(await db.run('cat /etc/slipway/node/role')).toBe('database');
  const hooks = `journalctl --unit slipway-agent | grep -o 'running services[a-z.]*' || true`;
  expect(await web.run(hooks)).toBe('running services.nginx.activate\nrunning services.ssh.activate');
  expect(await db.run(hooks)).toBe('');
});

test('another name is refused', async () => {
  await site.waitFor('slipway why mail-1.slipway.test | grep -q "not in the inventory"');
  expect(await site.run(block('slipway fleet'))).toMatch(/mail-1\S* +inactive .*refuses it/);
  expect(await other.run('find /etc -path "/etc/slipway/node/*"')).toBe('');
});

const editProfiles = (script: string) => site.run(`sed -i '${script}' ${profilesFile}`);
const page = () => site.run(`${block('curl').split('\n')[0]} --noproxy '*'`);

/** Verifies the certificate on a new connection ten times a second, and prints its key with the page, or the error. */
const verifier = `const ca = require("fs").readFileSync(process.argv[1]);
setInterval(() => {
  const request = require("https").get("https://web-1.slipway.test/", { ca, agent: false }, (response) => {
    const key = response.socket.getPeerCertificate().pubkey.toString("hex");
    response.on("data", (text) => console.log(key, String(text)));
  });
  request.on("error", (error) => console.log("error", error.message));
}, 100)`;

test('nginx serves through three renewals, and an edit arrives only with an update', {
  tags: 'extended',
  timeout: 600_000,
}, async () => {
  await editProfiles('s|directory: /etc/nginx/tls|&, lifetime: 2m|');
  expect(await site.run(apply)).toContain('1 updated');
  await site.run(
    `systemd-run --unit verifier -p StandardOutput=file:/run/seen node -e '${verifier}' $PWD/site-root.pem`,
  );
  await editProfiles('s/This is/Here is/');
  await site.run(`${apply} --match none || test $? = 3`);

  for (const keys of [2, 3, 4])
    await site.waitFor(`test "$(cut -d' ' -f1 /run/seen | sort -u | wc -l)" -ge ${keys}`);
  const seen = (await site.run('systemctl stop verifier; sort -u /run/seen')).split('\n');
  expect(seen).toEqual(
    Array(4).fill(expect.stringMatching(/^04[0-9a-f]{128} This is web-1\.slipway\.test\.$/)),
  );

  expect(await site.run('slipway plan')).toContain('/etc/nginx/conf.d/site.conf');
  await site.run(apply);
  await expect.poll(page).toBe('Here is web-1.slipway.test.');
});

test('with no command run on it, the web machine gains a service, follows the site and upgrades its agent', {
  tags: 'extended',
  timeout: 900_000,
}, async () => {
  const profiles = parse(await site.run(`cat ${profilesFile}`));
  const [profile] = profiles.profiles;
  /** Applies the changes to the web profile, and keeps them if the rollout succeeds. */
  const update = async (changes: object) => {
    profiles.profiles[0] = { ...profile, ...changes };
    await site.writeFile(profilesFile, stringify(profiles, { lineWidth: 0 }));
    const output = await site.run(`${apply} 2>&1 || echo "exit code $?"`);
    if (!output.includes('exit code')) Object.assign(profile, changes);
    return output.replaceAll(/\s+/g, ' ');
  };
  const version = async () =>
    JSON.parse(await site.run(`slipway fleet --match 'web-*' --json`)).records[0].version;
  await site.run(
    `systemd-run --unit watcher -p StandardOutput=file:/run/served node -e '${verifier}' $PWD/site-root.pem`,
  );

  const news = {
    services: {
      ...profile.services,
      news: { paths: ['/etc/news'], activate: 'cp /etc/news/today /var/www/html' },
    },
    files: [...profile.files, { path: '/etc/news/today', content: 'published' }],
  };
  expect(await update(news)).toContain('1 updated');
  expect(await site.run(`curl --noproxy '*' -s http://web-1.slipway.test/today`)).toBe('published');

  expect(await update({ discovery: 'movde.slipway.test' })).toMatch(
    /keeps its discovery addresses.*movde.*exit code 1$/,
  );
  expect(await update({ discovery: 'moved.slipway.test' })).toContain('1 updated');

  const url = 'http://moved.slipway.test:8000';
  const good = await buildRelease(release, url, '9.0.0');
  const archive = { ...good.amd64, sha256: '0'.repeat(64) };
  expect(await update({ agent_release: { ...good, amd64: archive, arm64: archive } })).toMatch(
    /has the SHA-256.*exit code 1$/,
  );
  const crashing = await buildRelease(release, url, '9.0.1', 'throw new Error("bad build");');
  expect(await update({ agent_release: crashing })).toMatch(/exited with code 1.*exit code 1$/);
  expect(await site.run('slipway why web-1.slipway.test')).toContain('bad build');
  expect(await version()).toBe(productVersion());
  expect(await update({ agent_release: good })).toContain('1 updated');
  expect(await version()).toBe('9.0.0');

  const served = (await site.run('systemctl stop watcher; cat /run/served')).split('\n');
  expect(served.length).toBeGreaterThan(100);
  expect(served.filter((line) => !line.endsWith(' is web-1.slipway.test.'))).toEqual([]);
  expect(JSON.parse(await web.run('slipway agent status --json'))).toMatchObject({
    version: '9.0.0',
    lastReport: { discovery: 'moved.slipway.test:7410' },
  });
  expect(await web.run('readlink /proc/$(systemctl show --value -p MainPID slipway-agent)/exe')).toContain(
    '/versions/9.0.0-',
  );
});

test('a broken profile is rolled back, slipway why names the service, and the printed command undoes it', async () => {
  await editProfiles('s/return/retrun/');
  const output = await site.run(`${apply} 2>&1 || echo "exit code $?"`);
  expect(output).toMatch(/ACTIVATION_FAILED.*retrun.*exit code 1$/s);
  expect(await site.run('slipway why web-1.slipway.test')).toMatch(/services\.nginx\.activate.*retrun/s);
  expect(await page()).toMatch(/is web-1/);
  const undo = new RegExp(block('slipway apply --undo').trim().replace('ID', '\\w+')).exec(output)?.[0];
  expect(await site.run(`${undo} --yes`)).toContain('Published revision');
  await site.waitFor('slipway why web-1.slipway.test | grep -q "is well"');
  await editProfiles('s/retrun/return/');
});

test('a wiped host is restored under systemd, and renews its node', async () => {
  await site.run(`cd /; umask 077
    echo password >/etc/slipway/secrets/db; chown slipway-provisioner /etc/slipway/secrets/db
    sed -i 's/^  - name: db$/&\\n    secrets: [db]/' ${profilesFile}
    (${apply})
    install -d -g slipway-provisioner -m 750 /etc/slipway/cmdb
    install -g slipway-provisioner -m 640 /etc/hostname /etc/slipway/cmdb/for-helper
    slipway backup /root/site.tar.gz
    systemctl disable --now slipway-discovery slipway-provisioner
    rm -r /etc/slipway /var/lib/slipway /etc/systemd/system/slipway-*.service ~/.config/slipway
    userdel slipway-discovery; userdel slipway-provisioner
    slipway restore /root/site.tar.gz /etc/slipway --systemd`);
  await site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:7421/readyz | grep -q 'enrolment is closed'`);
  expect(await site.run('slipway status --json')).toMatch(/"revision": ?"\w{16}-\w{8}"/);
  expect(await site.run('slipway status')).not.toContain('secret db');
  const reads = (user: string) => site.succeeds(`runuser -u ${user} cat /etc/slipway/cmdb/for-helper`);
  expect([await reads('slipway-provisioner'), await reads('slipway-discovery')]).toEqual([true, false]);
  await web.run('rm /etc/nginx/tls/cert.pem; systemctl restart slipway-agent');
  await web.waitFor('test -s /etc/nginx/tls/cert.pem');
});

test('certs renew starts a unit that failed with an expired certificate', async () => {
  await site.run(`cd /etc/slipway/certs
    openssl x509 -in discovery.pem -x509toreq -key discovery-key.pem -copy_extensions copy |
      openssl x509 -req -copy_extensions copy -CA ca.pem -CAkey ca-key.pem -days 0 -out expired
    cat expired >discovery.pem; rm expired; sleep 2; systemctl restart slipway-discovery`);
  await site.waitFor('systemctl is-failed slipway-discovery');
  expect(await site.run('slipway certs renew')).toContain('Started slipway-discovery');
  await site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:7411/readyz`);
});

test('the shell script installs the .tar.gz', async () => {
  const url = `http://site.slipway.test:8000/slipway-agent-${productVersion()}-linux-${runtime.architecture}.tar.gz`;
  await other.writeFile(
    '/root/user-data.sh',
    await site.run(`slipway user-data --format shell --package-url ${url}`),
  );
  await other.run('dpkg --purge slipway-agent; sh /root/user-data.sh');
  await other.waitFor(`/usr/local/bin/slipway-agent status | grep -q 'Agent: *running'`);
});
