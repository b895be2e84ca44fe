// Provisions fleets with certificates for node-generated and helper-supplied keys, and verifies the results with
// OpenSSL.

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { untilConfirmed } from '../../support/e2e/confirmed.ts';
import { needsOpenssl, openssl } from '../../support/e2e/credentials/openssl.ts';
import { loggedOf, secretsOf } from '../../support/e2e/logged.ts';
import { filesOfNodes, type NodeFiles } from '../../support/e2e/node-files.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { exampleHelper, prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Few nodes, because RSA key generation is slow. */
const nodes = 8;
const signingCommand = join(projectRoot(), 'examples/helpers/x509-ca.sh');

const certificate = 'ssl/certificate.pem';
const ca = 'ssl/ca.pem';
const key = 'ssl/private.pem';
const request = 'ssl/csr.pem';

/** Starts a TLS fleet with the pki feature and waits until all nodes are confirmed. */
async function provision(features: { jwt?: boolean }, helper: string): Promise<Stack> {
  const stack = await prepareKeylessStack({
    nodes,
    tls: 'required',
    features: { ...features, pki: true },
    helper,
    discovery: { interval: '5s', loglevel: 'debug' },
    provisioner: { interval: '5s', helper_timeout: '30s', loglevel: 'debug' },
    swarm: ['--loglevel', 'debug'],
  });
  await stack.startAll();
  await untilConfirmed(stack, nodes, 100_000);
  expect(stateProblems(await nodesOnDisk(stack))).toEqual([]);
  return stack;
}

/** Checks that the certificate was issued by the CA, names only this node and matches the node's key. */
function expectCertificateOf(authority: string, node: NodeFiles): void {
  const file = node.path(certificate);
  const x509 = (...args: string[]) => openssl(['x509', '-in', file, '-noout', ...args]).out.trim();
  expect(openssl(['verify', '-x509_strict', '-purpose', 'sslclient', '-CAfile', authority, file]).text).toBe(
    `${file}: OK\n`,
  );
  expect(x509('-subject', '-nameopt', 'RFC2253')).toBe(`subject=CN=${node.identity}`);
  expect(x509('-ext', 'subjectAltName').split('\n').slice(1).join().trim()).toBe(`DNS:${node.identity}`);
  expect(x509('-pubkey')).toBe(openssl(['pkey', '-in', node.path(key), '-pubout']).out.trim());
  expect(openssl(['rsa', '-in', node.path(key), '-check', '-noout']).text).toContain('RSA key ok');
}

function modesOf(node: NodeFiles, ...names: string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, node.mode(name)]));
}

function linesOf(keys: readonly string[]): string[] {
  return keys.flatMap((pem) => pem.split('\n').filter((line) => line !== '' && !line.startsWith('---')));
}

test('the x509 example gives each node a certificate for the key that the node generated', async (context) => {
  needsOpenssl(context);
  const folder = temporaryDirectory();
  const env = { X509_CA_DIR: join(folder, 'ca') };
  const stack = await provision({}, exampleHelper('x509.sh', env));

  const authority = join(folder, 'ca/ca-with-key.pem');
  const authorityPem = openssl(['x509', '-in', authority]).out;
  const files = filesOfNodes(stack);
  expect(files).toHaveLength(nodes);
  for (const node of files) {
    expectCertificateOf(authority, node);
    expect(node.read(ca)).toBe(authorityPem);
    expect(openssl(['req', '-in', node.path(request), '-verify', '-noout']).text).toContain('verify OK');
    expect(openssl(['req', '-in', node.path(request), '-pubkey', '-noout']).out).toBe(
      openssl(['pkey', '-in', node.path(key), '-pubout']).out,
    );
    expect(modesOf(node, 'ssl', certificate, ca, key, request)).toEqual({
      ssl: '0700',
      [certificate]: '0644',
      [ca]: '0644',
      [key]: '0600',
      [request]: '0644',
    });
    expect(node.settings()).toMatchObject({
      identity: node.identity,
      'plugin.security.provider': 'file',
      'plugin.security.file.certificate': node.path(certificate),
      'plugin.security.file.key': node.path(key),
      'plugin.security.file.ca': node.path(ca),
    });
  }
  const keys = files.map((node) => node.read(key));
  expect(new Set(keys).size).toBe(nodes);
  expect(loggedOf(stack, [...linesOf(keys), ...secretsOf(stack)])).toEqual([]);
});

test('each node receives the key from the helper, and no part of the key is logged', {
  tags: 'extended',
}, async (context) => {
  needsOpenssl(context);
  const folder = temporaryDirectory();
  const given = join(folder, 'given');
  mkdirSync(given);
  const command = [testHelper('own-key.sh'), quoteWord(given), quoteWord(signingCommand)].join(' ');
  const stack = await provision(
    { jwt: true },
    `env ${quoteWord(`X509_CA_DIR=${join(folder, 'ca')}`)} ${command}`,
  );

  const files = filesOfNodes(stack);
  expect(files).toHaveLength(nodes);
  const numbersOf = (path: string) => openssl(['pkey', '-in', path, '-noout', '-text']).out;
  for (const node of files) {
    expectCertificateOf(join(folder, 'ca/ca-with-key.pem'), node);
    expect(numbersOf(node.path(key))).toBe(numbersOf(join(given, node.identity, 'key.pem')));
    expect(node.read(key)).toMatch(/^-----BEGIN RSA PRIVATE KEY-----\n[A-Za-z0-9+/]{64}\n/);
    expect(node.has(request)).toBe(false);
    expect(modesOf(node, 'ssl', certificate, ca, key)).toEqual({
      ssl: '0700',
      [certificate]: '0644',
      [ca]: '0644',
      [key]: '0600',
    });
  }
  const keys = files.map((node) => readFileSync(join(given, node.identity, 'key.pem'), 'utf8'));
  expect(loggedOf(stack, [...linesOf(keys), ...secretsOf(stack)])).toEqual([]);
});
