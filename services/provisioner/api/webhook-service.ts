// Implements slipway.provisioner.v1.WebhookService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { suggestion } from '../../../shared/config/nearest.ts';
import {
  type SkipWebhookEventRequest,
  SkipWebhookEventResponse,
  type TestWebhookRequest,
  type WebhookServiceServer,
  WebhookServiceService,
  WebhookState,
  type Webhook as WireWebhook,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { EventSink } from '../model/event.ts';
import { webhookNamePattern } from '../model/webhook.ts';
import type { SkipResult } from '../monitoring/webhooks/delivery.ts';
import type { OwnedWebhookStatus, Webhooks } from '../monitoring/webhooks/webhooks.ts';
import { StoreError } from '../state/store/log-store.ts';
import { parseRequest } from './arguments.ts';
import { callerOf } from './control-status.ts';
import { served } from './rpcs.ts';

const nameSchema = z.object({ name: z.string().regex(webhookNamePattern, 'is not a valid webhook name') });

/** Creates the webhook service. */
export function webhookService(
  webhooks: Pick<Webhooks, 'all' | 'list'>,
  events: EventSink,
  log: Logger,
): ServedService {
  const find = (request: { readonly name: string }) => {
    const { name } = parseRequest(nameSchema, request);
    const webhook = webhooks.all.find((each) => each.name === name);
    if (webhook !== undefined) return webhook;
    const names = webhooks.all.map((each) => each.name);
    const hint = suggestion(name, names) || '; if you have just added it, restart the provisioner';
    const message = `the provisioner's configuration has no webhook ${name}${hint}`;
    throw new RpcError(status.NOT_FOUND, message, { reason: 'WEBHOOK_UNKNOWN' });
  };
  const implementation: WebhookServiceServer = {
    listWebhooks: unary(log, async () => {
      try {
        return { webhooks: (await webhooks.list()).map(toWebhook) };
      } catch (cause) {
        if (!(cause instanceof StoreError)) throw cause;
        const message = 'the webhook cursors are temporarily unreadable; try again';
        throw new RpcError(status.UNAVAILABLE, message, { reason: 'WEBHOOK_STALLED', cause });
      }
    }),
    testWebhook: unary(log, async (request: TestWebhookRequest, { signal }: CallContext) => {
      const { durationMs, ...result } = await find(request).test(signal);
      return { error: '', ...result, duration: toDuration(durationMs) };
    }),
    skipWebhookEvent: unary(log, async (request: SkipWebhookEventRequest, context: CallContext) => {
      const webhook = find(request);
      const by = callerOf(context);
      const result = await webhook.skip(by, context.signal);
      if (result.kind === 'SKIPPED')
        events.publish({ type: 'WEBHOOK_SKIPPED', by, webhook: webhook.name, eventId: result.event.id });
      return toSkipResponse(webhook.name, result);
    }),
  };
  return served(WebhookServiceService, implementation);
}

function toWebhook({ name, owner, cursor, lagEvents, lagMs, isStalled }: OwnedWebhookStatus): WireWebhook {
  const timestamp = (ms: number) => (ms === 0 ? undefined : toTimestamp(ms));
  const running = cursor.failures > 0 ? WebhookState.RETRYING : WebhookState.OK;
  return {
    name,
    state: isStalled ? WebhookState.STALLED : running,
    owner,
    position: { logId: cursor.logId, sequence: BigInt(cursor.sequence) },
    lagEvents: BigInt(lagEvents),
    lag: toDuration(lagMs),
    failures: cursor.failures,
    lastError: cursor.lastError,
    lastErrorAt: timestamp(cursor.lastErrorAt),
    nextAttemptAt: isStalled ? undefined : timestamp(cursor.nextAttemptAt),
    lastDeliveredAt: timestamp(cursor.lastDeliveredAt),
  };
}

function toSkipResponse(name: string, result: SkipResult): SkipWebhookEventResponse {
  switch (result.kind) {
    case 'SKIPPED': {
      const { event, position } = result;
      return {
        eventId: event.id,
        eventType: event.type,
        identity: event.subject ?? '',
        position: { logId: position.logId, sequence: BigInt(position.sequence) },
      };
    }
    case 'DELIVERED':
      return SkipWebhookEventResponse.create();
    case 'NOT_FAILING':
      throw new RpcError(status.FAILED_PRECONDITION, `webhook ${name} has no failing event to skip`, {
        reason: 'WEBHOOK_NOT_FAILING',
      });
    case 'IN_PROGRESS':
      throw new RpcError(status.ABORTED, `another skip of webhook ${name} is in progress`, {
        reason: 'WEBHOOK_SKIPPING',
      });
    case 'INTERRUPTED': {
      const message = `the delivery of webhook ${name} is interrupted; run "slipway webhooks" before you retry`;
      throw new RpcError(status.UNAVAILABLE, message, { reason: 'WEBHOOK_STALLED' });
    }
  }
}
