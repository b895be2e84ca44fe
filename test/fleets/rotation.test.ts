// Rotates a site's keys, secrets, certificates and CA while nodes are being provisioned, following
// docs/guides/manage-credentials.md.

import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { startAnotherSwarm } from '../support/e2e/another-swarm.ts';
import { isSignedBy, issuerInChain, openCompactToken, publicKeyOf } from '../support/e2e/compact-tokens.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { agentFlags } from '../support/e2e/init-stack.ts';
import { failedRuns } from '../support/e2e/json-log.ts';
import { LogLines } from '../support/e2e/log-lines.ts';
import { filesOfNodes } from '../support/e2e/node-files.ts';
import { connectDiscovery, listNodes, NodeWatch } from '../support/e2e/node-watch.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { profileProblems } from '../support/e2e/profile-on-disk.ts';
import { RotatingIssuer } from '../support/e2e/rotating-issuer.ts';
import { makeCertificates, RotatingTrust, replaceFile, tlsPathsIn } from '../support/e2e/rotating-trust.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** `node` has only the old credentials, `middle` trusts both CAs, and `late` has only the new credentials. */
const swarms = { node: 200, middle: 180, late: 120 };
const workers = 8;
const all = swarms.node + swarms.middle + swarms.late;

/** About ten times the duration on two idle cores. */
const timeoutMs = 240_000;

/** Makes boots cheaper. The nodes' own certificates are not under test. */
const sharing = ['--share-certificate'];

const halfOf = (text: string) => text.slice(0, text.length / 2);

/** Returns the text that identifies an event in a JSON log. */
const logEvent = (name: string) => `"event":"${name}"`;

const cannotSign = logEvent('signing_unavailable');
const canSign = logEvent('signing_restored');
const secretsRead = logEvent('token_file_reloaded');
const tlsInUse = logEvent('tls_files_reloaded');
const tlsUnusable = logEvent('tls_files_invalid');

class Rotations {
  readonly #stack: Stack;
  readonly #trust: RotatingTrust;
  readonly #verificationKeyPem: string;
  readonly #issuer: RotatingIssuer;
  readonly #discovery: LogLines;
  readonly #provisioner: LogLines;

  constructor(stack: Stack, trust: RotatingTrust, issuer: RotatingIssuer) {
    this.#stack = stack;
    this.#trust = trust;
    this.#verificationKeyPem = trust.verificationKeyPem;
    this.#issuer = issuer;
    this.#discovery = new LogLines(stack.logFile('discovery'));
    this.#provisioner = new LogLines(stack.logFile('provisioner'));
  }

  /** Replaces the signing key and then its token. Runs wait while the two do not match. */
  async changeIssuer(): Promise<void> {
    const { pair, token } = this.#issuer.next();
    const { jwt_signing_key: key, jwt_signing_token: chain } = this.#issuer.paths;
    await this.#provisioner.untilLoggedBy(cannotSign, () =>
      this.#provisioner.untilLoggedBy(logEvent('signing_awaited'), () => replaceFile(key, pair.seed)),
    );
    await this.#provisioner.untilLoggedBy(canSign, () => replaceFile(chain, token));
  }

  /** Like {@link changeIssuer}, but overwrites the files in place, starting with half of the key. */
  async changeIssuerInPlace(): Promise<void> {
    const { pair, token } = this.#issuer.next();
    const { jwt_signing_key: key, jwt_signing_token: chain } = this.#issuer.paths;
    await this.#provisioner.untilLoggedBy(cannotSign, () => writeFileSync(key, halfOf(pair.seed)));
    await this.#provisioner.untilLoggedBy(cannotSign, () => writeFileSync(key, pair.seed));
    await this.#provisioner.untilLoggedBy(canSign, () => writeFileSync(chain, token));
  }

  /** Discovery reads this key only when it verifies a token, so new nodes must report before it is repaired. */
  truncateVerificationKey(): void {
    writeFileSync(this.#trust.verificationKey, halfOf(this.#verificationKeyPem));
  }

  /** Waits until discovery has rejected the truncated key, and then writes the same key in PEM format. */
  async repairVerificationKey(): Promise<void> {
    await this.#discovery.untilLogged(logEvent('verification_key_invalid'));
    writeFileSync(this.#trust.verificationKey, this.#verificationKeyPem);
  }

  async setSecrets(secrets: readonly string[]): Promise<void> {
    await this.#provisioner.untilLoggedBy(secretsRead, () => this.#trust.setSecrets(secrets));
  }

  async renewCertificates(): Promise<void> {
    await this.#untilTlsInUse(() => this.#trust.renewCertificates());
  }

  /** Writes a truncated certificate first, which the service must ignore. */
  async renewCertificateInPlace(member: 'discovery' | 'provisioner', from: string): Promise<void> {
    const certificate = readFileSync(tlsPathsIn(from, member).cert, 'utf8');
    const log = member === 'discovery' ? this.#discovery : this.#provisioner;
    const { cert } = this.#trust.tlsPaths(member);
    await log.untilLoggedBy(tlsUnusable, () => writeFileSync(cert, halfOf(certificate)));
    await log.untilLoggedBy(tlsInUse, () => this.#trust.takeCertificate(member, from));
  }

  async setAuthorities(pem: string): Promise<void> {
    await this.#untilTlsInUse(() => this.#trust.setAuthorities(pem));
  }

  /** Counts the provisioner's lost and failed connections to discovery. */
  lostWatches(): number {
    return (
      this.#provisioner.count(logEvent('discovery_lost')) +
      this.#provisioner.count(logEvent('discovery_unreachable'))
    );
  }

  /** Counts the watches that the provisioner opened. */
  openedWatches(): number {
    return this.#provisioner.count(logEvent('discovery_connected'));
  }

  get exitedService() {
    return this.#stack.exitedService?.service;
  }

  async #untilTlsInUse(act: () => Promise<void>): Promise<void> {
    await this.#discovery.untilLoggedBy(tlsInUse, () => this.#provisioner.untilLoggedBy(tlsInUse, act));
  }
}

test('provisions all of 500 nodes while the signing key, secret, TLS certificates and CA are rotated', {
  timeout: timeoutMs + 60_000,
}, async () => {
  const folder = temporaryDirectory();
  const issuer = new RotatingIssuer(folder);
  const stack = await prepareStack({
    nodes: swarms.node,
    discovery: { interval: '1m' },
    provisioner: { ...issuer.paths, backoff_max: '5s', workers },
    swarm: [...sharing, '--start-within', '8s'],
  });
  const trust = new RotatingTrust(stack);
  const rotations = new Rotations(stack, trust, issuer);
  const [oldSecret = ''] = trust.secrets;
  const newSecret = randomBytes(32).toString('base64url');
  const oldCa = trust.authorities;
  const newSite = join(folder, 'new-ca');
  await makeCertificates(newSite);
  const newCa = readFileSync(join(newSite, 'ca.pem'), 'utf8');
  const files = {
    bundle: join(folder, 'both.pem'),
    middle: join(folder, 'middle.jwt'),
    late: join(folder, 'late.jwt'),
  };
  writeFileSync(files.bundle, oldCa + newCa);
  await trust.makeProvisioningToken(files.middle, newSecret);
  await trust.makeProvisioningToken(files.late, newSecret, newCa);

  await stack.start('discovery');
  await stack.start('provisioner');
  const watch = await NodeWatch.open(await connectDiscovery(stack, trust.tlsPaths('viewer')));
  await stack.start('mock-node', { untilReady: false });

  await untilConfirmed(stack, 10, timeoutMs);
  await rotations.changeIssuer();
  await rotations.renewCertificates();
  rotations.truncateVerificationKey();
  await rotations.setSecrets([newSecret, oldSecret]);
  const middle = await startAnotherSwarm(stack, {
    name: 'middle',
    nodes: swarms.middle,
    flags: [
      ...agentFlags(),
      ...sharing,
      '--jwt-file',
      files.middle,
      '--ca',
      files.bundle,
      '--start-within',
      '8s',
    ],
  });
  await rotations.repairVerificationKey();
  await rotations.changeIssuerInPlace();
  await rotations.setAuthorities(oldCa + newCa);

  // These nodes' token pins the old CA, so they must be confirmed before the services use the new one.
  await watch.untilProvisioned('node-', swarms.node, timeoutMs);
  await rotations.renewCertificateInPlace('discovery', newSite);
  await rotations.renewCertificateInPlace('provisioner', newSite);
  await rotations.setSecrets([newSecret]);
  const late = await startAnotherSwarm(stack, {
    name: 'late',
    nodes: swarms.late,
    flags: [...agentFlags(), ...sharing, '--jwt-file', files.late, '--start-within', '4s'],
  });
  await rotations.changeIssuer();
  expect([watch.fault, rotations.openedWatches(), rotations.lostWatches()]).toEqual(['', 1, 0]);
  expect(failedRuns(stack)).toEqual([]);
  await rotations.setAuthorities(newCa);
  await untilConfirmed(stack, all, timeoutMs);

  // Both watches were opened with certificates from the old CA. Only the provisioner has a new one.
  await expect.poll(() => watch.fault, { timeout: timeoutMs }).not.toBe('');
  await expect.poll(() => rotations.openedWatches(), { timeout: timeoutMs }).toBe(2);
  expect([rotations.lostWatches(), rotations.exitedService]).toEqual([1, undefined]);
  const samples = await stack.metrics('provisioner');
  expect(samples?.sum('slipway_provisioner_discovery_connected')).toBe(1);
  const { FAILED: _, ...others } = Object.fromEntries(
    samples?.sumBy('outcome', 'slipway_provisioner_runs_total') ?? [],
  );
  expect(others).toEqual({ PROVISIONED: all });
  // Dropping the old CA closes the open tunnels. A run retries its call, unless that call was Identify.
  expect(failedRuns(stack).filter(({ reason }) => reason !== 'UNREACHABLE')).toEqual([]);
  expect(failedRuns(stack).length).toBeLessThanOrEqual(workers);

  const signers = new Set<string>();
  for (const swarm of [stack, middle, late]) {
    const states = await nodesOnDisk(swarm);
    expect(stateProblems(states)).toEqual([]);
    expect([...states].filter(([, { configurations }]) => configurations !== 1)).toEqual([]);
    expect(profileProblems(stack, filesOfNodes(swarm))).toEqual([]);
    for (const node of filesOfNodes(swarm)) {
      const token = openCompactToken(node.read('server.jwt'));
      const signer = issuerInChain(token, issuer.organisation.publicKey);
      expect([node.identity, isSignedBy(token, signer)]).toEqual([node.identity, true]);
      expect(token.claims.public_key).toBe(publicKeyOf(node.read('server.seed')));
      signers.add(signer);
    }
  }
  expect([...signers].sort()).toEqual([...issuer.publicKeys].sort());

  await listNodes(await connectDiscovery(stack, tlsPathsIn(newSite, 'viewer')));
  const outdated = { ...trust.tlsPaths('viewer'), ca: files.bundle };
  await expect(listNodes(await connectDiscovery(stack, outdated))).rejects.toMatchObject({
    reason: 'CERTIFICATE_INVALID',
  });
});
