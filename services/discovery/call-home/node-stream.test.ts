import { expect, test } from 'vitest';
import { FrameType } from '../../../shared/gen/slipway/discovery/v1/call_home.ts';
import { frameOf } from '../../../shared/tunnel/protocol.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { NodeStream } from './node-stream.ts';

const peer = { send: () => {}, close: () => {} };

/** Returns a stream with heartbeats every 45 s, and a record of what it does at which second. */
function startStream({ echoes }: { readonly echoes: boolean }) {
  const clock = new FakeClock();
  const actions: string[] = [];
  let isAborted = false;
  const stream: NodeStream = new NodeStream(
    {
      sendFrame: () => {},
      sendHeartbeat: (number) => {
        actions.push(`heartbeat ${clock.monotonic() / 1000}`);
        if (echoes) stream.receiveEcho(number);
      },
      dismiss: () => expect.fail('the stream was dismissed'),
      abort: () => {
        actions.push(`abort ${clock.monotonic() / 1000}`);
        isAborted = true;
      },
    },
    clock,
    45_000,
  );
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds && !isAborted; second++) {
      await clock.advance(1000);
      stream.tick();
    }
  };
  return { clock, stream, actions, pass };
}

test('aborts an unused stream after three intervals without a message', async () => {
  const { actions, pass } = startStream({ echoes: false });
  await pass(200);
  expect(actions).toEqual(['heartbeat 45', 'heartbeat 90', 'abort 135']);
});

test('aborts a silent stream 15 s after its first tunnel, although the provisioner retries', async () => {
  const { stream, actions, pass } = startStream({ echoes: false });
  const first = stream.open(peer);
  await pass(4);
  first.close();
  stream.open(peer);
  await pass(200);
  expect(actions).toEqual(['heartbeat 5', 'abort 15']);
});

test('keeps the stream of a node that is silent in a tunnel but echoes heartbeats', async () => {
  const { stream, actions, pass } = startStream({ echoes: true });
  stream.open(peer);
  await pass(100);
  expect(actions).toEqual(['heartbeat 5', 'heartbeat 45', 'heartbeat 90']);
});

test('sends no further heartbeat to a node that answers in its tunnel', async () => {
  const { stream, actions, pass } = startStream({ echoes: false });
  stream.open(peer);
  stream.receive(frameOf(FrameType.ACK, { tunnel: 1 }));
  await pass(50);
  expect(actions).toEqual(['heartbeat 45']);
});

test('does not count a stall of discovery against a node with a new tunnel', async () => {
  const { clock, stream, actions, pass } = startStream({ echoes: false });
  stream.open(peer);
  await clock.advance(30_000);
  await pass(1);
  expect(actions).toEqual([]);
});
