// Selects the events that record what operators did.

import { status } from '@grpc/grpc-js';
import {
  type Event,
  EventFilter,
  EventType,
  type ProvisioningEventServiceService,
} from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { eventTypesFor } from '../../shared/model/event-types.ts';
import { CommandError } from '../command-error.ts';
import type { Connection } from './connect.ts';

const types = eventTypesFor('audit').map((name) => EventType[name]);

/** Renewals and nodes' own enrolments share their types with operators' actions, but name no operator. */
export function isOperatorAction({ details }: Event): boolean {
  return details !== undefined && 'by' in details.value && details.value.by !== '';
}

/**
 * Returns the types to request. An older cluster member rejects a type that it does not know, but still serves such
 * events, so it is asked for all types.
 */
export async function auditTypes({
  client,
  call,
}: Connection<ProvisioningEventServiceService>): Promise<EventType[]> {
  try {
    const filter = EventFilter.create({ types });
    await call(client.listEvents, { filter, pageSize: 1, pageToken: '', newestFirst: true });
    return types;
  } catch (error) {
    const cause = error instanceof CommandError && error.cause;
    if (cause instanceof RpcError && cause.code === status.INVALID_ARGUMENT) return [];
    throw error;
  }
}
