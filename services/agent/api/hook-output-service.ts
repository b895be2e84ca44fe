// Implements HookOutputService, through which the site of a managed node fetches withheld hook output.

import { status } from '@grpc/grpc-js';
import { nodeDownError, toRpcError } from '../../../shared/agent/api/refusals.js';
import type { ServedAgent } from '../../../shared/agent/core/agent.js';
import { messageOf } from '../../../shared/errors.js';
import type { HookOutputServiceServer } from '../../../shared/gen/slipway/node/v1/hook_output.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { readNodeMetadata } from '../../../shared/grpc/node-metadata.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { readWithheldOutput } from '../platform/private-output.js';

export interface HookOutputApiOptions {
  /** Returns undefined between boots and during activation. */
  readonly currentBoot: () => { readonly agent: Pick<ServedAgent, 'admitHookOutput'> } | undefined;
  readonly stateDir: string;
  readonly log: Logger;
}

/** Returns the handlers of HookOutputService. */
export function createHookOutputApi({
  currentBoot,
  stateDir,
  log,
}: HookOutputApiOptions): HookOutputServiceServer {
  return {
    getHookOutput: unary(log, async (_request, context) => {
      const boot = currentBoot();
      if (boot === undefined) throw nodeDownError();
      try {
        boot.agent.admitHookOutput(readNodeMetadata(context.metadata));
      } catch (error) {
        throw toRpcError(error);
      }
      const output = readOutput(stateDir);
      context.log.info({ event: 'hook_output_sent' }, 'the site fetched the withheld hook output');
      return { output };
    }),
  };
}

function readOutput(stateDir: string): string {
  try {
    return readWithheldOutput(stateDir);
  } catch (cause) {
    const message = `the agent cannot read its log of failed hooks: ${messageOf(cause)}`;
    throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'STORAGE_FAILED', cause });
  }
}
