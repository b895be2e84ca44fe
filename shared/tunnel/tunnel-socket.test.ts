import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { settle } from '../../test/support/fakes/fake-clock.ts';
import { type Frame, FrameType } from '../gen/slipway/discovery/v1/call_home.ts';
import { frameOf, maxFrameBytes, windowBytes } from './protocol.ts';
import { TunnelSocket } from './tunnel-socket.ts';

function connectedPair() {
  const frames: Frame[] = [];
  const linkTo = (peer: () => TunnelSocket) => ({
    send: (frame: Frame) => {
      frames.push(frame);
      queueMicrotask(() => peer().receive(frame));
    },
    close: () => queueMicrotask(() => peer().closeFromRemote()),
  });
  const writer: TunnelSocket = new TunnelSocket(linkTo(() => reader));
  const reader: TunnelSocket = new TunnelSocket(linkTo(() => writer));
  return { writer, reader, frames, sentBytes: () => frames.reduce((sum, { data }) => sum + data.length, 0) };
}

test('stalls the writer at the window until the other end reads, and then delivers everything', async () => {
  const { writer, reader, frames, sentBytes } = connectedPair();
  const content = randomBytes(5 * windowBytes + 1);
  writer.end(content);
  await settle();
  expect(sentBytes()).toBe(windowBytes);
  expect(writer.writableFinished).toBe(false);

  expect((await buffer(reader)).equals(content)).toBe(true);
  expect(Math.max(...frames.map(({ data }) => data.length))).toBe(maxFrameBytes);
});

test('completes a stalled write and closes when the other end closes', async () => {
  const { writer, reader } = connectedPair();
  const written = new Promise((resolve) => writer.write(Buffer.alloc(2 * windowBytes), resolve));
  writer.resume();
  reader.destroy();
  await Promise.all([written, once(writer, 'close')]);
  expect(writer.destroyed).toBe(true);
});

test('closes if the other end exceeds the window', () => {
  const { reader } = connectedPair();
  const frame = frameOf(FrameType.DATA, { data: Buffer.alloc(maxFrameBytes) });
  for (let sent = 0; sent < windowBytes; sent += maxFrameBytes) reader.receive(frame);
  expect(reader.destroyed).toBe(false);
  reader.receive(frame);
  expect(reader.destroyed).toBe(true);
});

test('does not let an inflated acknowledgement widen the window', async () => {
  const { writer, sentBytes } = connectedPair();
  writer.receive(frameOf(FrameType.ACK, { consumed: 2 ** 31 }));
  writer.write(Buffer.alloc(2 * windowBytes));
  await settle();
  expect(sentBytes()).toBe(windowBytes);
});
