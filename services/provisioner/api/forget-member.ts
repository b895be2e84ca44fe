// Implements ForgetMember.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import type { ForgetMemberResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { CallContext } from '../../../shared/grpc/server/handler.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Membership } from '../cluster/membership.ts';
import { StoreError } from '../state/store/log-store.ts';
import { parseRequest } from './arguments.ts';
import { callerOf } from './control-status.ts';

interface ForgetMemberOptions {
  readonly membership?: Pick<Membership, 'forget'>;
  readonly log: Pick<Logger, 'info'>;
}

const requestSchema = z.object({ name: z.string().regex(/^[\w.-]{1,253}$/, 'is not the name of a member') });

/** @throws RpcError */
export async function forgetMember(
  { membership, log }: ForgetMemberOptions,
  request: unknown,
  context: CallContext,
): Promise<ForgetMemberResponse> {
  const { name } = parseRequest(requestSchema, request);
  const isForgotten = await membership?.forget(name).catch((error: unknown) => {
    if (!(error instanceof StoreError)) throw error;
    throw new RpcError(status.UNAVAILABLE, `cannot forget member ${name}: ${error.message}`);
  });
  if (!isForgotten)
    throw new RpcError(
      status.NOT_FOUND,
      `no member named ${name} is down; "slipway cluster" lists the members`,
    );
  log.info(
    { event: 'member_forgotten', member: name, by: callerOf(context) },
    'an operator removed a member that is down',
  );
  return {};
}
