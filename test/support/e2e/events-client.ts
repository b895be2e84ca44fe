// Connects to a stack's event service.

import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { ProvisioningEventServiceClient } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { clientAs } from './cluster.ts';

/** Returns a viewer's client that is closed after the test. */
export function eventsOf(stack: Stack): ProvisioningEventServiceClient {
  const address = `127.0.0.1:${stack.ports.provisioner}`;
  const client = clientAs('viewer', ProvisioningEventServiceClient, stack, { address });
  onTestFinished(() => client.close());
  return client;
}
