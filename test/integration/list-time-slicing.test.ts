// Tests that ListHosts is time-sliced, so that concurrent calls cannot starve the event loop.

import { credentials } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import {
  type ProvisionerServiceOptions,
  provisionerService,
} from '../../services/provisioner/api/provisioner-service.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { ProvisionerServiceClient } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { startServer } from '../../shared/grpc/server/server.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';

it('concurrent ListHosts calls are spread over event-loop iterations', async () => {
  let now = 0;
  let turn = 0;
  const turns: number[] = [];
  const page = () => {
    if (turns.at(-1) === turn) throw new Error('two pages in one event-loop iteration');
    turns.push(turn);
    setImmediate(() => (turn += 1));
    // One page uses up the time slice.
    now += 10;
    return { hosts: [], more: false };
  };
  const service = provisionerService({
    overview: { hosts: { page } },
    log: silentLogger(),
    clock: { ...systemClock, monotonic: () => now },
  } as unknown as ProvisionerServiceOptions);
  const server = await startServer({ listen: '127.0.0.1:0', services: [service], log: silentLogger() });
  const client = new ProvisionerServiceClient(server.address, credentials.createInsecure());
  onTestFinished(async () => {
    client.close();
    await server.stop(0);
  });
  const request = { pageSize: 0, pageToken: '', states: [], identityPrefix: '' };
  const list = () => callUnary(client.listHosts.bind(client), request, { timeoutMs: 10_000 });
  await Promise.all(Array.from({ length: 20 }, list));
  expect(turns).toHaveLength(20);
});
