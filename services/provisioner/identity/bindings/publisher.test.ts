import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import type { PublishedBinding } from '../../cycle/sightings/discovery-client.ts';

const node = machine('n1', 1);
const { identity, nodeKey } = node;

async function connect(names = 0) {
  const keys = await openNodeKeys();
  await Promise.all(Array.from({ length: names }, (_, n) => keys.bind(machine(`n${n}`, 1))));
  const send = vi.fn(async (_: readonly PublishedBinding[]) => {});
  const connection = new AbortController();
  keys.publisher.start(send, connection.signal);
  const sentWithin = async (ms: number) => {
    await keys.clock.advance(ms);
    const batches = send.mock.calls.map(([batch]) => batch);
    send.mockClear();
    return batches;
  };
  return { ...keys, send, connection, sentWithin };
}

test('sends every binding in batches on connecting and every ten minutes, until the connection ends', async () => {
  const { sentWithin, connection } = await connect(250);
  for (const ms of [0, 600_000, 600_000])
    expect((await sentWithin(ms)).map(({ length }) => length)).toEqual([200, 50]);
  connection.abort();
  expect(await sentWithin(600_000)).toEqual([]);
});

test('sends a change at once, and a freed name without a key', async () => {
  const { bind, bindings, clock, sentWithin } = await connect();
  await bind(node, { rebindUntil: clock.now() + 5_000 });
  expect(await sentWithin(0)).toEqual([
    [{ identity, nodeKey, retired: false, rebindableForMs: 5_000, announce: false }],
  ]);
  await bindings.update(identity, () => undefined);
  expect(await sentWithin(0)).toMatchObject([[{ identity, nodeKey: '', retired: false }]]);
});

test('retries with the latest binding, and keeps the request to announce it', async () => {
  const { bind, publisher, send, sentWithin } = await connect();
  send.mockRejectedValueOnce(new RpcError(status.UNAVAILABLE, 'down'));
  publisher.changed(identity, true);
  await bind(node);
  expect((await sentWithin(1_000)).at(-1)).toMatchObject([{ nodeKey, announce: true }]);
});
