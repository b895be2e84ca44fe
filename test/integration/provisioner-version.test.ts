// Tests the refusal of a provisioner that is too old, from the command and the client to real gRPC servers.

import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { type ConnectOptions, connect } from '../../client/index.ts';
import { ListNodesResponse } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { MemberState } from '../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { GetStatusResponse, PauseResponse } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { answering, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';

type Status = Parameters<typeof GetStatusResponse.create>[0];

const tooOld = { code: 'UNIMPLEMENTED', reason: 'PROVISIONER_TOO_OLD' };

async function serve(statusOf: () => Status | Promise<Status>) {
  const getStatus = answering(async () => GetStatusResponse.create(await statusOf()));
  const pause = answering(() => PauseResponse.create());
  const { address } = await startFakeServices({
    provisioner: { getStatus: getStatus.handler, pause: pause.handler },
    discovery: { listNodes: answering(() => ListNodesResponse.create()).handler },
  });
  return { address, checks: getStatus.requests, pauses: pause.requests };
}

function clientOf(provisioner: ConnectOptions['provisioner'], options: ConnectOptions = {}) {
  const client = connect({ provisioner, insecure: true, env: {}, ...options });
  onTestFinished(() => client.close());
  return client;
}

function failing(code: status, reason = ''): () => never {
  return () => {
    throw new RpcError(code, 'the cause', { reason });
  };
}

test.each(['0.1.0', '0.6.12', '0.6.0-rc.1'])('sends no request or watch to version %s', async (version) => {
  const { address, pauses } = await serve(() => ({ version }));
  const client = clientOf(address);
  await expect(client.pause()).rejects.toMatchObject(tooOld);
  await expect(client.status()).rejects.toMatchObject(tooOld);
  await expect(client.events().next()).rejects.toMatchObject(tooOld);
  expect(pauses).toEqual([]);
});

test.each(['0.7.0', '0.7.0-rc.1', '0.10.0', '0.60.0', '1.0.0', '10.6.0', 'unknown'])(
  'accepts version %s',
  async (version) => {
    const { address, pauses } = await serve(() => ({ version }));
    await clientOf(address).pause();
    expect(pauses).toHaveLength(1);
  },
);

test.each(['fleet --profile web', 'restart --profile web --yes', 'events --follow', 'status --json'])(
  '"%s" names the address, the version and the upgrade step',
  async (command) => {
    const { address } = await serve(() => ({ version: '0.4.0' }));
    expect(await slipway([...command.split(' '), '--insecure', '--provisioner', address])).toEqual({
      code: 1,
      out: '',
      err: `slipway: the provisioner at ${address} runs version 0.4.0, which is too old; upgrade the services to 0.7.0 or later, or use the command or client of their release\n`,
    });
  },
);

test('refuses a cluster until its old member is down', async () => {
  let state: MemberState = MemberState.ACTIVE;
  const { address, pauses } = await serve(() => ({
    version: '0.7.0',
    cluster: { members: [{ name: 'b', version: '0.6.0', state }] },
  }));
  const client = clientOf(address);
  await expect(client.pause()).rejects.toThrow(`member b of the cluster at ${address} runs version 0.6.0`);
  state = MemberState.DOWN;
  await client.pause();
  expect(pauses).toHaveLength(1);
});

test('works again after an upgrade, and notices a downgrade at its next status call', async () => {
  let version = '0.6.0';
  const { address, pauses } = await serve(() => ({ version }));
  const client = clientOf(address);
  await expect(client.pause()).rejects.toMatchObject(tooOld);
  version = '0.7.0';
  await client.pause();
  version = '0.6.0';
  await expect(client.status()).rejects.toMatchObject(tooOld);
  await expect(client.pause()).rejects.toMatchObject(tooOld);
  expect(pauses).toHaveLength(1);
});

test.each(['pause', 'status'] as const)(
  'calls GetStatus once if %s is the first of many calls',
  async (first) => {
    const { address, checks } = await serve(() => ({ version: '0.7.0' }));
    const client = clientOf(address);
    await Promise.all([client[first](), client.pause(), client.pause()]);
    await client.pause();
    expect(checks).toHaveLength(1);
  },
);

test('fails over before it sends a change, and checks the next address too', async () => {
  const down = await serve(failing(status.UNAVAILABLE));
  const old = await serve(() => ({ version: '0.6.0' }));
  const current = await serve(() => ({ version: '0.7.0' }));
  await expect(clientOf([down.address, old.address]).pause()).rejects.toMatchObject(tooOld);
  await clientOf([down.address, current.address]).pause();
  expect([down, old, current].map(({ pauses }) => pauses.length)).toEqual([0, 0, 1]);
});

test('sends no request while the version is unknown', async () => {
  const { address, pauses } = await serve(failing(status.RESOURCE_EXHAUSTED));
  await expect(clientOf(address).pause()).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  expect(pauses).toEqual([]);
});

test("leaves the decision to the request's own RPC if the role does not include GetStatus", async () => {
  const { address, pauses } = await serve(failing(status.PERMISSION_DENIED, 'ROLE_MISSING'));
  await clientOf(address).pause();
  expect(pauses).toHaveLength(1);
});

test('a signal ends a watch that waits for the version', async () => {
  const { address, checks } = await serve(() => new Promise(() => {}));
  const stop = new AbortController();
  const next = clientOf(address, { timeoutMs: 600_000 }).events({ signal: stop.signal }).next();
  await expect.poll(() => checks.length).toBe(1);
  stop.abort();
  expect(await next).toMatchObject({ done: true });
});

test('does not ask discovery for a status', async () => {
  const { address, checks } = await serve(() => ({ version: '0.6.0' }));
  expect(await slipway(['nodes', '--insecure', '--discovery', address])).toMatchObject({ code: 0 });
  expect(checks).toEqual([]);
});
