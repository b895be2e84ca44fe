// Connects to a stack's services with the operator certificate.

import { join } from 'node:path';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import { systemClock } from '../../../../shared/async/clock.ts';
import { serviceChannelOptions } from '../../../../shared/grpc/client/channel.ts';
import { serviceCredentials } from '../../../../shared/grpc/client/service-credentials.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { TlsFiles } from '../../../../shared/tls/tls-files.ts';

type ClientClass<Client> = new (
  address: string,
  credentials: ChannelCredentials,
  options: ChannelOptions,
) => Client;

/**
 * Calls `use` with a new client and closes the client afterwards.
 *
 * @param tls whether the stack uses TLS
 */
export async function withClient<Client extends { close(): void }, T>(
  Class: ClientClass<Client>,
  stack: Stack,
  service: 'discovery' | 'provisioner',
  tls: boolean,
  use: (client: Client) => Promise<T>,
): Promise<T> {
  const port = service === 'discovery' ? stack.ports.consumers : stack.ports.provisioner;
  const files = tls ? await operatorFiles(stack.trust?.certificates ?? '') : undefined;
  const channelCredentials =
    files === undefined ? credentials.createInsecure() : serviceCredentials(files, service);
  const client = new Class(`127.0.0.1:${port}`, channelCredentials, serviceChannelOptions);
  try {
    return await use(client);
  } finally {
    client.close();
    files?.close();
  }
}

/** Opens the operator's TLS files in a stack's certificate directory. */
export function operatorFiles(certificates: string): Promise<TlsFiles> {
  const pathOf = (name: string) => join(certificates, name);
  const paths = { cert: pathOf('operator.pem'), key: pathOf('operator-key.pem'), ca: pathOf('ca.pem') };
  return TlsFiles.open(paths, { clock: systemClock, log: silentLogger() });
}
