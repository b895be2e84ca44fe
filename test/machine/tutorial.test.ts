// Follows docs/tutorial.md from a release folder, with its own commands and YAML. It tests HEAD, so commit your changes first.

import { cpSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { projectRoot } from '../../cli/files/project-root.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { buildRelease } from '../support/agent-release.ts';
import { releaseFolder } from '../support/release-folder.ts';
import { blocksOf, useMachines } from './machines.ts';

const runtime = inspectRuntime(process.execPath);
const block = blocksOf(projectRoot(), 'docs/tutorial.md');

const profilesFile = '/profiles.yaml';
const apply = `${block('slipway apply\n').trim()} --yes`;
const join = block('slipway user-data --release').trim();
/** Runs a script on the site, and returns all of its output and its exit code. */
const attempt = (script: string) =>
  site.run(`{ ${script}; } 2>&1 && echo "exit code 0" || echo "exit code $?"`);

const { site, release, machine, server, rent, serve, boot, ready, confirmed } = useMachines('tutorial');
const web = server('web-1');
const db = machine('db-1');
const other = machine('mail-1');

beforeAll(async () => {
  cpSync(await releaseFolder(), release, { recursive: true });
  await site.start();
  await site.runOnline(block('npm install'));
  await site.run(`umask 077; ${block('slipway init')}`);
  await ready();
  await site.writeFile(profilesFile, block('profiles:'));
  await site.run(apply);
  await rent(web);
}, 1_500_000);

test('a cut transfer installs nothing', async () => {
  expect(await attempt(join.replace('| ssh', '| head -c 5000000 | ssh'))).toMatch(
    /arrived incomplete.*exit code 1$/s,
  );
  expect(await web.succeeds('test -e /etc/slipway || dpkg --status slipway-agent')).toBe(false);
});

test('one line through sshd configures a running server, and a second run changes nothing', async () => {
  expect(await attempt(join)).toContain(`\n${block('web-1.slipway.test is')}exit code 0`);
  const state = () =>
    web.run(
      'systemctl show -p InvocationID slipway-agent; sha256sum /etc/slipway/provisioning.jwt /etc/nginx/tls/*',
    );
  const before = await state();
  expect(await attempt(join)).toMatch(/were not changed.*is configured.*exit code 0$/s);
  expect(await state()).toBe(before);
});

test('the line starts an agent that was stopped or removed', { tags: 'extended' }, async () => {
  for (const command of ['systemctl stop slipway-agent', 'apt-get remove -y slipway-agent']) {
    await web.run(command);
    expect(await attempt(join), command).toMatch(/were not changed.*is configured.*exit code 0$/s);
    expect(await web.run('systemctl is-active slipway-agent')).toBe('active');
  }
});

test('ssh -tt does not show the token', { tags: 'extended' }, async () => {
  const output = await attempt(join.replace('| ssh', '| ssh -tt'));
  expect(output).toMatch(/a terminal would show the token.*exit code 1$/s);
  expect(output).not.toContain('eyJ');
});

test('curl and ssh verify the web machine by its certificates', async () => {
  const [curl, ssh = ''] = block('curl').split('\n');
  const strictSsh = ssh.replace('ssh', 'ssh -o StrictHostKeyChecking=yes');
  await site.run('rm ~/.ssh/known_hosts');
  expect(await attempt(strictSsh)).toContain('Host key verification failed');
  await site.run(block('slipway ca show'));
  expect(await site.run(`${curl} --noproxy '*'`)).toBe('This is web-1.slipway.test.');
  expect(await attempt(strictSsh)).toBe('exit code 0');
  await confirmed('web-1');
});

test('cloud-init accepts the user data, and no token is readable or in a log', async () => {
  await serve(block('python3'));
  await site.run(block('slipway user-data --uses'));
  await boot(db, other);
  expect(JSON.parse(await db.run('cat /run/cloud-init/result.json')).v1.errors).toEqual([]);
  await db.run('cloud-init schema --config-file /var/lib/cloud/seed/nocloud/user-data');
  const token = '/etc/slipway/provisioning.jwt';
  for (const node of [web, db]) {
    expect(
      await node.run(
        `find /etc /var /run /tmp -xdev -type f -perm -o=r -exec grep -lsFf ${token} {} + || true`,
      ),
    ).toBe('');
    expect(
      await node.succeeds(`{ journalctl; cat /var/log/cloud-init*.log || true; } | grep -Ff ${token}`),
    ).toBe(false);
  }
}, 900_000);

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
  expect(await site.run(`${undo} --yes`)).toMatch(/The undo withdraws 1 change.*Change \w+ started/s);
  await site.waitFor('slipway why web-1.slipway.test | grep -q "is well"');
  await editProfiles('s/retrun/return/');
});

test('a change that passes nginx -t but cannot be loaded is rolled back', { tags: 'extended' }, async () => {
  // sshd has this port.
  await editProfiles('s/listen 443 ssl;/& listen 22;/');
  expect(await attempt(`${apply} --undo-on-failure`)).toMatch(/ACTIVATION_FAILED.*exit code 1$/s);
  expect(await web.run('cat /etc/nginx/conf.d/site.conf')).not.toContain('listen 22');
  expect(await page()).toMatch(/is web-1/);
  await site.waitFor('slipway why web-1.slipway.test | grep -q "is well"');
  await editProfiles('s/ listen 22;//');
});

test('the line reports an approval, a refusal, a failed hook and a name that is taken', {
  tags: 'extended',
  timeout: 900_000,
}, async () => {
  const second = server('web-2');
  await site.writeFile('/labels.yaml', 'labels: { rack: r1 }');
  await rent(second);
  const joinAs = (name: string, flags = '') =>
    attempt(
      join
        .replace('--name web-1.slipway.test', `${name && `--name ${name}.slipway.test`} ${flags}`)
        .replace('ssh web-1', 'ssh web-2'),
    );

  expect(await joinAs('', '--platform deb-arm64')).toMatch(/pass --platform deb-amd64\nexit code 1$/);
  expect(await joinAs('', '--wait 15s')).toMatch(/no result after 15s.*slipway why srv-web-2.*exit code 1$/s);
  expect(await joinAs('web-1')).toMatch(/belongs to another node key.*exit code 1$/s);

  await second.writeFile('/etc/nginx/conf.d/broken.conf', 'nonsense;');
  expect(await joinAs('web-9')).toMatch(/could not activate.*nonsense.*exit code 1$/s);
  await second.run('rm /etc/nginx/conf.d/broken.conf');

  const output = await joinAs('web-2', '--require-approval');
  expect(output).toMatch(/waits for approval.*exit code 0$/s);
  await site.run(/slipway identity approve .*/.exec(output)?.[0] ?? 'false');
  await second.waitFor('slipway agent wait | grep "web-2.slipway.test is configured"');

  const refusal = await joinAs('web-2', '--agent-config /labels.yaml');
  expect(refusal).toMatch(/with other settings.*exit code 1$/s);
  await second.run(/systemctl stop .*/.exec(refusal)?.[0] ?? 'false');
  expect(await joinAs('web-2', '--agent-config /labels.yaml')).toMatch(/is configured.*exit code 0$/s);
  await site.run('for name in web-2 web-9; do slipway identity retire $name.slipway.test --yes; done');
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

test('certs renew starts a unit that failed with an expired certificate, but not one whose stop failed', async () => {
  const dropIns = '/run/systemd/system/slipway-provisioner.service.d';
  await site.run(`mkdir -p ${dropIns}; printf '[Service]\\nExecStopPost=/bin/false\\n' >${dropIns}/fail.conf
    systemctl daemon-reload; systemctl stop slipway-provisioner || true`);
  await site.run(`cd /etc/slipway/certs
    openssl x509 -in discovery.pem -x509toreq -key discovery-key.pem -copy_extensions copy |
      openssl x509 -req -copy_extensions copy -CA ca.pem -CAkey ca-key.pem -days 0 -out expired
    cat expired >discovery.pem; rm expired; sleep 2; systemctl restart slipway-discovery`);
  await site.waitFor('systemctl is-failed slipway-discovery');
  expect(await site.run('slipway certs renew')).toContain('Started slipway-discovery');
  await site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:7411/readyz`);
  expect(await site.succeeds('systemctl is-failed slipway-provisioner')).toBe(true);
  await site.run(`rm -r ${dropIns}; systemctl daemon-reload; systemctl start slipway-provisioner`);
  await site.waitFor(`curl --noproxy '*' -fs http://127.0.0.1:7421/livez`);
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

test("the manual's commands uninstall a node and the site", async () => {
  await db.run(`yes | ${blocksOf(projectRoot(), 'docs/guides/add-machines.md')('apt-get purge')}`);
  expect(await db.succeeds('systemctl is-active slipway-agent || ls /var/lib/slipway-agent')).toBe(false);
  await site.run(blocksOf(projectRoot(), 'docs/guides/deploy.md')('for unit in'));
  const remains = `find /etc /var/lib /usr/local /root -iname '*slipway*' -prune; grep -h slipway /etc/passwd /etc/group || true`;
  expect(await site.run(`${remains}; systemctl list-units --no-legend 'slipway*'`)).toBe('');
});
