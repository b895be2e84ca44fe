// Connects to a stack's event service.

import { credentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/launch/stack.js';
import { ProvisioningEventServiceClient } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.js';

/** Returns a plaintext client that is closed after the test. */
export function eventsOf(stack: Stack): ProvisioningEventServiceClient {
  const address = `127.0.0.1:${stack.ports.provisioner}`;
  const client = new ProvisioningEventServiceClient(
    address,
    credentials.createInsecure(),
    serviceChannelOptions,
  );
  onTestFinished(() => client.close());
  return client;
}
