// Pauses and resumes a stack's provisioner with an operator certificate.

import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { ProvisionerServiceClient } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { TlsFiles } from '../../../shared/tls/tls-files.ts';

const limits = { timeoutMs: 10_000 };

/** @throws RpcError */
export function pause(stack: Stack): Promise<void> {
  return withClient(stack, async (client) => {
    await callUnary(client.pause.bind(client), { message: 'a test' }, limits);
  });
}

/** @throws RpcError */
export function resume(stack: Stack): Promise<void> {
  return withClient(stack, async (client) => {
    await callUnary(client.resume.bind(client), { message: 'a test' }, limits);
  });
}

async function withClient(
  stack: Stack,
  command: (client: ProvisionerServiceClient) => Promise<void>,
): Promise<void> {
  const folder = stack.trust?.certificates ?? '';
  const paths = {
    ca: join(folder, 'ca.pem'),
    cert: join(folder, 'operator.pem'),
    key: join(folder, 'operator-key.pem'),
  };
  const files = await TlsFiles.open(paths, { clock: systemClock, log: silentLogger() });
  const client = new ProvisionerServiceClient(
    `127.0.0.1:${stack.ports.provisioner}`,
    serviceCredentials(files, 'provisioner'),
    serviceChannelOptions,
  );
  try {
    await command(client);
  } finally {
    client.close();
    files.close();
  }
}
