// Tests that any member answers for the whole cluster, and that a new owner continues its predecessor's work.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { MemberState, PeerServiceClient } from '../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { HostState } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type Host,
  ListHostsRequest,
  ProvisionerServiceClient,
  ProvisionerServiceService,
  ReleaseHostRequest,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary, type UnaryMethod } from '../../shared/grpc/client/call.ts';
import { type ClusterMember, clientAs, untilBalanced } from '../support/e2e/cluster.ts';
import { webProfile } from '../support/e2e/init-stack.ts';
import { linesOf, untilLine } from '../support/e2e/json-log.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { ClusterSite } from './support/site.ts';

const postgres = sharedPostgres();
const timeoutMs = 60_000;
const nodes = 8;

const namesOf = (prefix: string) =>
  Array.from({ length: nodes }, (_, index) => `${prefix}-0000${index + 1}.test`);
const ownerOf = (identity: string) => (shareOf('a', ['a', 'b']).has(partitionOf(identity)) ? 'a' : 'b');
const ofB = (prefix: string) => namesOf(prefix).filter((identity) => ownerOf(identity) === 'b');

/** Starts members `a` and `b`, and nodes that a profile defers. `call` goes to `a`. */
async function startPair(settings: Readonly<Record<string, unknown>> = {}) {
  const site = await ClusterSite.start(postgres(), settings, [
    { name: 'deferred', match: { identity: 'deferred-*' }, defer: 'not yet', retry_after: '1h' },
    webProfile,
  ]);
  const [{ member: a, link }, { member: b }] = await Promise.all([site.addMember('a'), site.addMember('b')]);
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  await site.addSwarm('deferred', nodes);
  const client = clientAs('operator', ProvisionerServiceClient, site.stack, a);
  onTestFinished(() => client.close());
  const call = <Req, Res>(method: UnaryMethod<Req, Res>, request: Req) =>
    callUnary(method.bind(client) as typeof method, request, { timeoutMs });
  const totals = () => call(client.getStatus, {});
  await expect.poll(async () => (await totals()).hosts?.backingOff).toBe(nodes);
  const count = async (type: string) =>
    (await site.sql(`select from $schema.events where type = '${type}'`)).length;
  return { site, a, b, link, client, call, totals, count };
}

test('one member answers for both, and forwards calls with the name of their caller', async () => {
  const { site, a, b, link, client, call, totals } = await startPair();
  const [identity = ''] = ofB('deferred');

  expect((await totals()).cluster).toMatchObject({
    answeredBy: 'a',
    unownedPartitions: 0,
    members: [a, b].map(({ name, address }) => ({
      name,
      address,
      state: MemberState.ACTIVE,
      partitions: shareOf(name, ['a', 'b']).size,
      status: { ready: true },
    })),
  });
  expect(await slipway(site, b, 'cluster')).toMatch(/^NAME .*\na +active +\d+ \(\d+%\).*\nb +active /);

  const hosts: Host[] = [];
  let pageToken = '';
  do {
    const page = await call(client.listHosts, ListHostsRequest.create({ pageSize: 3, pageToken }));
    hosts.push(...page.hosts);
    pageToken = page.nextPageToken;
  } while (pageToken !== '' && hosts.length <= nodes);
  expect(hosts).toMatchObject(namesOf('deferred').map((name) => ({ identity: name, owner: ownerOf(name) })));

  const { host } = await call(client.getHost, { identity: identity.toUpperCase() });
  expect(host).toMatchObject({ state: HostState.BACKING_OFF, owner: 'b' });
  const dryRun = await call(client.testHelper, { input: { $case: 'identity', value: identity } });
  expect(dryRun.reply?.defer).toBe(true);
  await expect(call(client.reprovisionHost, { identity, address: 'no address' })).rejects.toMatchObject({
    code: status.INVALID_ARGUMENT,
    violations: [{ field: 'address' }],
  });

  // A provisioner's certificate, and the token from the database, are both needed to act in another's name.
  const [{ peer_token: token = '' } = {}] = await site.sql<{ peer_token?: string }>(
    "select peer_token from $schema.members where name = 'b'",
  );
  const forward = (role: 'operator' | 'provisioner', peerToken: string) => {
    const peer = clientAs(role, PeerServiceClient, site.stack, b);
    const request = Buffer.from(ReleaseHostRequest.encode({ identity }).finish());
    const { path } = ProvisionerServiceService.releaseHost;
    const forwarded = { peerToken, caller: 'someone else', path, request };
    return callUnary(peer.forward.bind(peer), forwarded, { timeoutMs }).finally(() => peer.close());
  };
  await expect(forward('operator', token)).rejects.toMatchObject({ reason: 'ROLE_MISSING' });
  await expect(forward('provisioner', '')).rejects.toMatchObject({ reason: 'WRONG_MEMBER' });

  const peer = clientAs('provisioner', PeerServiceClient, site.stack, b);
  onTestFinished(() => peer.close());
  await expect(
    callUnary(peer.getSettings.bind(peer), { peerToken: '' }, { timeoutMs }),
  ).rejects.toMatchObject({ reason: 'WRONG_MEMBER' });

  await call(client.releaseHost, { identity });
  const released = await untilLine(b.logFile, ({ event }) => event === 'release_requested');
  expect(released).toMatchObject({ identity, by: (await totals()).caller?.name });

  await call(client.pause, { message: 'maintenance' });
  await expect(call(client.provisionHost, { identity, address: '', force: false })).rejects.toMatchObject({
    reason: 'PAUSED',
  });
  await call(client.resume, { message: '' });

  const { member: twin } = await site.addMember('a');
  await expect(twin.start()).rejects.toThrow('cluster.name');

  // A member that is cut off changes nothing, even for hosts that it believes to own.
  link.set({ kind: 'RESET' });
  await untilBalanced([b]);
  const own = namesOf('deferred').find((name) => ownerOf(name) === 'a') ?? '';
  await expect(call(client.releaseHost, { identity: own })).rejects.toMatchObject({ reason: 'NO_OWNER' });
  expect((await totals()).ready).toBe(false);
});

test.each(['SIGKILL', 'SIGTERM'] as const)(
  'after %s, the new owner keeps deferrals and waits for pending confirmations',
  { tags: 'extended' },
  async (signal) => {
    const { site, a, b, client, call, count } = await startPair({ confirm_timeout: '8s' });
    await site.addSwarm('slow', nodes, ['--down-time', '10h']);
    await expect.poll(() => count('RUN_FINISHED')).toBe(2 * nodes);
    const [identity = ''] = ofB('deferred');
    const before = await call(client.getHost, { identity });

    await b.end(signal);
    // The call waits for the takeover.
    await expect
      .poll(async () => (await call(client.getHost, { identity })).host)
      .toMatchObject({
        owner: 'a',
        state: HostState.BACKING_OFF,
      });
    const after = await call(client.getHost, { identity });
    expect(Math.abs(Number(after.host?.stateUntil) - Number(before.host?.stateUntil))).toBeLessThan(
      timeoutMs,
    );

    await expect.poll(() => count('CONFIRMATION_MISSED')).toBe(nodes);
    expect(ofB('slow')).not.toEqual([]);
    expect(await count('RUN_STARTED')).toBe(2 * nodes);
    expect(linesOf(a.logFile).filter(({ level }) => level === 'error')).toEqual([]);
  },
);

async function slipway({ stack }: ClusterSite, { address }: ClusterMember, command: string): Promise<string> {
  const file = (name: string) => join(stack.trust?.certificates ?? '', `${name}.pem`);
  const tls = ['--tls-ca', file('ca'), '--tls-cert', file('viewer'), '--tls-key', file('viewer-key')];
  const args = [builtFile('cli/main.js'), command, '--provisioner', address, ...tls];
  return (await promisify(execFile)(process.execPath, args)).stdout;
}
