import { EventEmitter } from 'node:events';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import {
  type CallHomeRequest,
  type CallHomeResponse,
  FrameType,
  Hello,
} from '../../gen/slipway/discovery/v1/call_home.ts';
import { frameOf } from '../../tunnel/protocol.ts';
import { DiscoveryStream } from './discovery-stream.ts';

test('stops echoing heartbeats when its boot ends, although a tunnel keeps the stream open', async () => {
  const clock = new FakeClock();
  const sent: unknown[] = [];
  const call = Object.assign(new EventEmitter(), {
    write: ({ message }: CallHomeRequest) => sent.push(message?.$case),
    end: () => {},
  });
  const receive = (message: CallHomeResponse['message']) => call.emit('data', { message });
  const stream = new DiscoveryStream(
    call as unknown as ClientDuplexStream<CallHomeRequest, CallHomeResponse>,
    {
      hello: () => Hello.decode(Buffer.of()),
      onTunnel: () => {},
      onEnd: () => {},
      clock,
    },
  );
  receive({ $case: 'challenge', value: { nonce: Buffer.of(), heartbeatInterval: undefined } });
  receive({ $case: 'accepted', value: { held: true, nextReportIn: undefined } });
  receive({ $case: 'frame', value: frameOf(FrameType.OPEN, { tunnel: 1 }) });
  receive({ $case: 'heartbeat', value: { number: 1 } });
  expect(sent.splice(0)).toEqual(['hello', 'heartbeat']);

  stream.close(1000);
  receive({ $case: 'heartbeat', value: { number: 2 } });
  expect(sent).toEqual([]);
  await clock.advance(1000);
  expect(sent).toEqual(['goodbye']);
});
