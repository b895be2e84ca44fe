// Implements HookOutputService, through which the site of a managed node fetches withheld hook output.

import { status } from '@grpc/grpc-js';
import { messageOf } from '../../errors.ts';
import {
  type HookOutputServiceServer,
  HookOutputServiceService,
} from '../../gen/slipway/node/v1/hook_output.ts';
import { RpcError } from '../../grpc/errors.ts';
import { readNodeMetadata } from '../../grpc/node-metadata.ts';
import { type CallContext, unary } from '../../grpc/server/handler.ts';
import type { ServedService } from '../../grpc/server/server.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { ServedAgent } from '../core/agent.ts';
import { nodeDownError, toRpcError } from './refusals.ts';

export interface HookOutputServiceOptions {
  /** Returns the agent that a call is for, or undefined between boots and during activation. */
  readonly agentFor: (context: CallContext) => Pick<ServedAgent, 'admitHookOutput'> | undefined;
  /** Returns the withheld output. @throws file system errors */
  readonly readOutput: () => string;
  readonly log: Logger;
}

/** Returns the service, which only the provisioner may call. */
export function hookOutputService({ agentFor, readOutput, log }: HookOutputServiceOptions): ServedService {
  const implementation: HookOutputServiceServer = {
    getHookOutput: unary(log, async (_request, context) => {
      const agent = agentFor(context);
      if (agent === undefined) throw nodeDownError();
      try {
        agent.admitHookOutput(readNodeMetadata(context.metadata));
      } catch (error) {
        throw toRpcError(error);
      }
      const output = readOrFail(readOutput);
      context.log.info({ event: 'hook_output_sent' }, 'the site fetched the withheld hook output');
      return { output };
    }),
  };
  return { definition: HookOutputServiceService, implementation, access: { GetHookOutput: ['provisioner'] } };
}

function readOrFail(readOutput: () => string): string {
  try {
    return readOutput();
  } catch (cause) {
    const message = `the agent cannot read its log of failed hooks: ${messageOf(cause)}`;
    throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'STORAGE_FAILED', cause });
  }
}
