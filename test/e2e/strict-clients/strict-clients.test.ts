// Checks the certificates of a site and of a real agent with clients that enforce more of RFC 5280 than Node.js does.

import { execFile, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { needsOpenssl, openssl } from '../../support/e2e/credentials/openssl.ts';
import { listenAnywhere } from '../../support/e2e/listen.ts';
import { Machine } from '../../support/e2e/node-keys/machine.ts';
import { KeySite } from '../../support/e2e/node-keys/site.ts';

const identity = 'web1.example.net';

/** A common name has at most 64 characters, so this certificate has an empty subject. */
const longName = `${'a'.repeat(60)}.example.net`;

/** Each has a directory of this name on the node. `checked` has the names that a client asks for. */
const nodeCertificates = {
  default: { settings: {}, checked: [identity] },
  rsa: { settings: { key_type: 'rsa', usage: 'server' }, checked: [identity] },
  names: { settings: { names: ['*.example.org', '192.0.2.1'] }, checked: ['www.example.org', '192.0.2.1'] },
  long: { settings: { names: [longName] }, checked: [longName] },
  client: { settings: { usage: 'client' }, checked: [] },
};

let site: KeySite;
let machine: Machine;

const nodeFile = (directory: string, name: string) => machine.path(`node/${directory}/${name}.pem`);

beforeAll(async () => {
  site = await KeySite.prepare({});
  const certificates = Object.entries(nodeCertificates).map(([directory, { settings }]) => ({
    directory,
    ...settings,
  }));
  const profile = { name: 'web', match: { identity }, certificates };
  writeFileSync(site.path('profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  await site.startDiscovery();
  await site.startProvisioner();
  machine = await (await Machine.prepare(site, identity, {})).start();
  await site.confirmed(identity);
});

afterAll(() => site?.close(false));

/** Serves a certificate until the test ends, and returns the port. */
function serve(certificate: string, key: string): Promise<number> {
  const server = createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, (socket) =>
    socket.on('error', () => {}).resume(),
  );
  return listenAnywhere(server, '127.0.0.1');
}

/** Returns the handshakes to try. The rejected ones show that a client checks the name, the CA and the usage. */
async function handshakes() {
  const list: { what: string; args: string[]; result: string }[] = [];
  const add = (result: string, what: string, ca: string, name: string, port: number) =>
    list.push({ what: `${what} as ${name}`, args: [ca, name, String(port)], result });
  const siteCa = site.path('certs/ca.pem');
  for (const service of ['discovery', 'provisioner']) {
    const port = await serve(site.path(`certs/${service}.pem`), site.path(`certs/${service}-key.pem`));
    for (const name of ['localhost', '127.0.0.1']) add('accepted', service, siteCa, name, port);
  }
  for (const [directory, { checked }] of Object.entries(nodeCertificates)) {
    const port = await serve(nodeFile(directory, 'cert'), nodeFile(directory, 'key'));
    const ca = nodeFile(directory, 'ca');
    for (const name of checked) add('accepted', directory, ca, name, port);
    add('rejected', directory, ca, directory === 'client' ? identity : 'other.example.com', port);
    if (directory === 'default') add('rejected', 'another CA', siteCa, identity, port);
  }
  return list;
}

test.for([
  { client: 'Go', needs: 'go', command: ['go', 'run', 'handshake.go'] },
  { client: 'Java', needs: 'javac', command: ['java', 'Handshake.java'] },
  { client: 'Python', needs: 'python3', command: ['python3', 'handshake.py'] },
])('$client accepts the certificates of the services and of a node', async ({ needs, command }, { skip }) => {
  skip(spawnSync(needs, ['--version']).error !== undefined, `${needs} is missing`);
  const expected = await handshakes();
  const [program = '', ...args] = [...command, ...expected.flatMap((each) => each.args)];
  const { stdout } = await promisify(execFile)(program, args, { cwd: import.meta.dirname });
  const lines = stdout.trim().split('\n');
  expect(Object.fromEntries(expected.map(({ what }, index) => [what, lines[index]]))).toEqual(
    Object.fromEntries(expected.map(({ what, result }) => [what, expect.stringMatching(`^${result}`)])),
  );
});

test('OpenSSL accepts every CA, and the certificates of clients, in strict mode', (context) => {
  needsOpenssl(context);
  const verify = (ca: string, file: string, ...flags: string[]) =>
    expect(openssl(['verify', '-x509_strict', ...flags, '-CAfile', ca, file]).text).toBe(`${file}: OK\n`);
  const siteCa = site.path('certs/ca.pem');
  for (const ca of [siteCa, site.path('node-ca.pem')]) verify(ca, ca, '-check_ss_sig');
  const names = readdirSync(site.path('certs')).filter((name) => /(?<!^ca|-key)\.pem$/.test(name));
  expect(names).toEqual(expect.arrayContaining(['operator.pem', 'provisioner.pem']));
  for (const name of names) verify(siteCa, join(site.path('certs'), name));
  verify(siteCa, site.path('certs/operator.pem'), '-purpose', 'sslclient');
  for (const directory of ['default', 'client'])
    verify(nodeFile(directory, 'ca'), nodeFile(directory, 'cert'), '-purpose', 'sslclient');
});
