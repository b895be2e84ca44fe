// That streams share a message rests on a part of grpc-js that may change with any version.

import { credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import {
  NodeDiscoveryServiceClient,
  NodeDiscoveryServiceService,
  WatchNodesRequest,
  WatchNodesResponse,
} from '../../shared/gen/slipway/discovery/v1/discovery.js';
import { serviceChannelOptions } from '../../shared/grpc/channel.js';
import { framedOnce } from '../../shared/grpc/framed-once.js';
import { serverStream } from '../../shared/grpc/handler.js';
import { startServer } from '../../shared/grpc/server.js';
import { silentLogger } from '../../shared/logger.js';
import { numbered, numberOf, open } from './grpc-support.js';

test('messages that go to many streams are framed once each, and every stream has them all', async () => {
  const log = silentLogger();
  const messages = [1, 2, 3].map((number) =>
    Buffer.from(WatchNodesResponse.encode(numbered(number, 100_000)).finish()),
  );
  let framed = 0;
  const responseSerialize = (bytes: Buffer) => {
    framed += 1;
    return bytes;
  };
  const watchNodes = serverStream<unknown, Buffer>(log, async (_request, _context, write) => {
    for (const message of messages) await write(message);
  });
  const definition = { watchNodes: { ...NodeDiscoveryServiceService.watchNodes, responseSerialize } };
  const server = await startServer({
    listen: '127.0.0.1:0',
    services: [open(definition, { watchNodes })],
    options: { interceptors: [framedOnce()] },
    log,
  });
  const client = new NodeDiscoveryServiceClient(
    server.address,
    credentials.createInsecure(),
    serviceChannelOptions,
  );
  onTestFinished(async () => {
    client.close();
    await server.stop(0);
  });

  const read = () => client.watchNodes(WatchNodesRequest.fromPartial({})).map(numberOf).toArray();
  expect(await Promise.all(Array.from({ length: 5 }, read))).toEqual(Array(5).fill([1, 2, 3]));
  expect(framed).toBe(3);
});
