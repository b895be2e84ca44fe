import { execSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, assert, beforeAll, describe, expect, test } from 'vitest';
import { Tpm } from '../../../services/agent/tpm/tpm.ts';
import { createFirstContact } from '../../../services/provisioner/cycle/node-client/dialer.ts';
import { attest } from '../../../services/provisioner/identity/attestation/attest.ts';
import type { NodeTpm } from '../../../services/provisioner/model/node-agent.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { parseCidr } from '../../../shared/net/dial-policy.ts';
import { Machine, routes } from '../../support/e2e/node-keys/machine.ts';
import { eventually } from '../../support/e2e/node-keys/program.ts';
import { KeySite, type Settings } from '../../support/e2e/node-keys/site.ts';
import { hasSwtpm, Swtpm } from '../../support/swtpm.ts';

describe.skipIf(!hasSwtpm)('a site that lists TPMs', { timeout: 120_000 }, () => {
  let site: KeySite;
  /** Has certificates. */
  let listed: Swtpm;
  let other: Swtpm;
  let hashes: Record<string, string>;
  let otherHashes: Record<string, string>;
  const limits = { timeoutMs: 60_000, signal: new AbortController().signal };
  const boot = async (identity: string, tpm: Swtpm | undefined, settings: Settings = {}) => {
    const tcti = tpm?.tcti ?? `device:${site.path('no-tpm')}`;
    return (
      await Machine.prepare(site, identity, { ...routes.dialled, tpm_tcti: tcti, ...settings })
    ).start();
  };
  const why = (name: string, reason: string) =>
    eventually(`${reason} for ${name}`, async () => {
      const { out, err } = await site.cli('why', name, '--verbose');
      return (out + err).includes(reason) && (out + err).replaceAll(/\s+/g, ' ');
    });

  beforeAll(async () => {
    const attestation = { tpm: 'tpms.csv', tpm_ca: 'manufacturers.pem' };
    site = await KeySite.prepare({ node_keys: 'optional', attestation });
    listed = new Swtpm(site.path('listed'));
    other = new Swtpm(site.path('other'));
    await Promise.all([
      listed.manufacture().then(() => listed.start()),
      other.start(),
      site.startDiscovery(),
    ]);
    await other.store(0x1c0_000b, Buffer.from('nonce'));
    hashes = await new Tpm(listed.tcti, process.env).hashes();
    otherHashes = await new Tpm(other.tcti, process.env).hashes();
    const rows = {
      db1: hashes.rsa2048,
      db2: hashes.ecc384,
      db3: hashes.ecc384,
      uncertified: otherHashes.ecc256,
    };
    const lines = [
      'identity,ek_sha256,skip_tpm_ca',
      ...Object.entries(rows).map((row) => `${row},`),
      `firmware,${otherHashes.ecc256},true`,
    ];
    writeFileSync(site.path('tpms.csv'), lines.join('\n'));
    copyFileSync(listed.path('ca/swtpm-localca-rootca-cert.pem'), site.path('manufacturers.pem'));
    // The TPM holds the intermediate, with padding.
    execSync('openssl x509 -in ca/issuer.pem -outform der -out chain.der', { cwd: listed.directory });
    appendFileSync(listed.path('chain.der'), Buffer.alloc(20, 0xff));
    const size = `${readFileSync(listed.path('chain.der')).length}`;
    await listed.tool('nvdefine', '0x1c00100', '-s', size, '-a', 'ownerwrite|authread|no_da');
    await listed.tool('nvwrite', '0x1c00100', '-C', 'o', '-i', 'chain.der');
    await site.startProvisioner();
  }, 120_000);

  // biome-ignore lint/correctness/noEmptyPattern: vitest requires the first argument to be destructured.
  afterAll(async ({}, suite) => {
    await Promise.all([listed?.kill(), other?.kill()]);
    await site?.close(suite.tasks.some(({ result }) => result?.state === 'fail'));
  });

  test('gives a name to the listed machine, although a machine with the token and another TPM came first', async () => {
    const token = { jwt_file: await site.token('once', ['--uses', '1']) };
    const impostor = await boot('db1', other, token);
    expect(await why('db1', 'TPM_MISMATCH')).toContain('put a hash from its slipway agent status');
    expect(await site.binding('db1')).toBeUndefined();

    const machine = await boot('db1', listed, token);
    await site.confirmed('db1');
    expect(await site.binding('db1')).toMatchObject({ nodeKey: machine.key });
    const input = { node_key: machine.key, tpm: { ek_sha256: hashes.rsa2048, certified: true } };
    expect(site.helperCalls('db1')).toMatchObject([input]);
    expect(impostor.hasDelivery).toBe(false);

    await site.run('identity', 'approve', 'db1', impostor.key);
    await eventually('the undone approval', async () => (await site.changes('db1')).includes('WITHDRAWN'));
    expect(await site.binding('db1')).toMatchObject({ nodeKey: machine.key });
    expect(impostor.hasDelivery).toBe(false);
    await impostor.stop();

    // The bound node needs its TPM no longer.
    await machine.stop();
    await machine.start({ tpm_tcti: `device:${site.path('no-tpm')}` });
    await machine.local('reset');
    await site.confirmed('db1', 2);
    expect(site.helperCalls('db1')).toMatchObject([input, input]);
    await machine.stop();
  });

  test('refuses a machine without a TPM, and enrols the listed one over call-home', async () => {
    const bare = await boot('db2', undefined, routes['call-home']);
    expect(await why('db2', 'TPM_UNAVAILABLE')).toContain('install tpm2-tools');
    expect(await bare.local('status')).not.toContain('TPM');
    const machine = await boot('db2', listed, routes['call-home']);
    await site.confirmed('db2');
    expect([bare.hasDelivery, machine.hasDelivery]).toEqual([false, true]);
    await Promise.all([bare.stop(), machine.stop()]);
  });

  test('refuses a listed TPM whose certificate does not verify', async () => {
    const machine = await boot('uncertified', other);
    expect(await why('uncertified', 'TPM_CERTIFICATE_INVALID')).toContain('attestation.tpm_ca');
    expect(await site.binding('uncertified')).toBeUndefined();
    await machine.stop();
  });

  test('enrols a TPM with a nonce and no certificate if its row skips the CAs', async () => {
    const machine = await boot('firmware', other);
    await site.confirmed('firmware');
    expect(site.helperCalls('firmware')).toMatchObject([
      { tpm: { ek_sha256: otherHashes.ecc256, certified: false } },
    ]);
    await machine.stop();
  });

  test('adopts a configured node only with its TPM, and prints the hash that openssl computes', async () => {
    const machine = await boot('db3', listed);
    await site.confirmed('db3');
    await listed.tool('nvread', '0x1c00016', '-o', 'ek.der');
    const command =
      'openssl x509 -in ek.der -inform der -noout -pubkey | openssl pkey -pubin -outform der | sha256sum';
    const hash = execSync(command, { cwd: listed.directory, encoding: 'utf8' }).slice(0, 64);
    expect(await machine.local('status')).toContain(`${hash} (ecc384)`);

    await machine.stop();
    rmSync(machine.path('state/node-key.json'));
    await machine.start({ tpm_tcti: other.tcti });
    await site.run('identity', 'approve', 'db3', machine.key);
    await site.refused('db3', 'TPM_MISMATCH', machine.key);
    await machine.stop();
    await machine.start({ tpm_tcti: listed.tcti });
    await site.run('identity', 'approve', 'db3', machine.key);
    await machine.enrolled();
    await machine.stop();
  });

  test('accepts a proof only for its own challenge, name, node key and run; a power cut does no harm', async () => {
    const machine = await boot('free', listed);
    await site.confirmed('free');
    expect(site.helperCalls('free')).toMatchObject([{ tpm: null }]);
    const read = (file: string) => readFileSync(site.path('certs', file), 'utf8');
    const connectAs = (role: string) =>
      createFirstContact({
        ...{ site: 'default', provisioner: 'test', maxInventoryBytes: 1, clock: systemClock },
        observer: { observe: () => {} },
        networks: [parseCidr('127.0.0.0/8')],
        tlsMode: 'required',
        clientCertificate: {
          current: { certificatePem: read(`${role}.pem`), keyPem: read(`${role}-key.pem`) },
        },
      })(machine.address).agent;
    const operator = connectAs('operator');
    const denied = { failure: { code: 'PERMISSION_DENIED' } };
    await expect(operator.tpm?.getKeys(limits)).rejects.toMatchObject(denied);
    const empty = { algorithm: 'rsa2048', credential: Buffer.of(), runId: '' } as const;
    await expect(operator.tpm?.activate(empty, limits)).rejects.toMatchObject(denied);
    operator.close();
    const agent = connectAs('provisioner');
    const { tpm } = agent;
    assert(tpm);
    const keys = await tpm.getKeys(limits);
    const subject = { identity: 'free', nodeKey: machine.key, runId: randomUUID() };
    let proof: Buffer = Buffer.of();
    const record: NodeTpm['activate'] = async (challenge) => (proof = await tpm.activate(challenge, limits));
    const check = (activate: NodeTpm['activate'], changes = {}, hash = hashes.ecc256 ?? '') =>
      attest(
        { getKeys: async () => keys, activate },
        { ...subject, ...changes },
        { hash, authorities: undefined, now: 0 },
        limits,
      );

    for (const hash of Object.values(hashes))
      expect(await check(record, {}, hash)).toEqual({ ekSha256: hash, certified: false });
    const refused = { reason: 'TPM_MISMATCH' };
    expect(await check(async () => proof, {}, hashes.ecc384)).toMatchObject(refused);
    expect(await check(record, { nodeKey: `SHA256:${'A'.repeat(43)}` })).toMatchObject(refused);
    expect(await check(record, { identity: 'db1' })).toMatchObject(refused);
    expect(await check((challenge) => record({ ...challenge, runId: randomUUID() }, limits))).toMatchObject(
      refused,
    );
    const damaged = await check((challenge) => record({ ...challenge, credential: Buffer.alloc(9) }, limits));
    expect(damaged).toMatchObject({ reason: 'TPM_UNAVAILABLE' });
    agent.close();

    for (const kind of ['transient', 'loaded-session', 'saved-session'])
      expect(await listed.tool('getcap', `handles-${kind}`)).toBe('');
    expect(await other.tool('getcap', 'handles-persistent')).toBe('');
    await listed.kill();
    await listed.start();
    expect(await listed.tool('getcap', 'properties-variable')).toContain('TPM2_PT_LOCKOUT_COUNTER: 0x0\n');
  });
});
