// Implements AgentReleaseService, through which a managed node downloads its next agent.

import { nodeDownError, toRpcError } from '../../../shared/agent/api/refusals.js';
import type { ServedAgent } from '../../../shared/agent/core/agent.js';
import { RefusedError, UnsupportedError } from '../../../shared/agent/core/refusal.js';
import { type AgentRelease, releaseSchema } from '../../../shared/agent/state/managed-settings.js';
import type { AgentReleaseServiceServer } from '../../../shared/gen/slipway/node/v1/agent_release.js';
import { readNodeMetadata } from '../../../shared/grpc/node-metadata.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import { tryParseJson } from '../../../shared/json.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { ManagedNode } from '../managed/managed-node.js';

export interface ReleaseApiOptions {
  /** Returns undefined between boots and during activation. */
  readonly currentBoot: () => { readonly agent: ServedAgent } | undefined;
  /** Returns undefined unless the node is managed. */
  readonly management: () => Pick<ManagedNode, 'download'> | undefined;
  readonly log: Logger;
}

/** Returns the handlers of AgentReleaseService. */
export function createReleaseApi({
  currentBoot,
  management,
  log,
}: ReleaseApiOptions): AgentReleaseServiceServer {
  return {
    downloadRelease: unary(log, async ({ releaseJson }, { metadata, signal }) => {
      const boot = currentBoot();
      if (boot === undefined) throw nodeDownError();
      try {
        const caller = readNodeMetadata(metadata);
        await boot.agent.admitDownload({ caller, signal });
        const node = management();
        if (node === undefined) throw new UnsupportedError('the node is not managed');
        const updateId = caller.update === undefined ? undefined : caller.run;
        return { progress: node.download(parseRelease(releaseJson), updateId) };
      } catch (error) {
        throw toRpcError(error);
      }
    }),
  };
}

function parseRelease(json: string): AgentRelease {
  const { data, error } = releaseSchema.safeParse(tryParseJson(json));
  if (data !== undefined) return data;
  const violations = error.issues.map(({ message }) => ({ field: 'release_json', description: message }));
  throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations });
}
