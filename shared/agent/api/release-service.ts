// Implements AgentReleaseService, through which a managed node downloads its next agent.

import {
  type AgentReleaseServiceServer,
  AgentReleaseServiceService,
} from '../../gen/slipway/node/v1/agent_release.ts';
import { readNodeMetadata } from '../../grpc/node-metadata.ts';
import { type CallContext, unary } from '../../grpc/server/handler.ts';
import type { ServedService } from '../../grpc/server/server.ts';
import { tryParseJson } from '../../json.ts';
import type { DownloadProgress } from '../../model/agent-upgrade.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { ServedAgent } from '../core/agent.ts';
import { RefusedError, UnsupportedError } from '../core/refusal.ts';
import { type AgentRelease, releaseSchema } from '../state/managed-settings.ts';
import { nodeDownError, toRpcError } from './refusals.ts';

export interface ReleaseDownloads {
  /**
   * Downloads a release ahead of its activation. Returns undefined once that can begin.
   *
   * @param updateId undefined in provisioning mode
   */
  download(release: AgentRelease, updateId: string | undefined): DownloadProgress | undefined;
}

export interface ReleaseServiceOptions {
  /** Returns the agent that a call is for, or undefined between boots and during activation. */
  readonly agentFor: (context: CallContext) => Pick<ServedAgent, 'admitDownload'> | undefined;
  /** Returns undefined unless the node is managed. */
  readonly management: () => ReleaseDownloads | undefined;
  readonly log: Logger;
}

/** Returns the service, which only the provisioner may call. */
export function releaseService({ agentFor, management, log }: ReleaseServiceOptions): ServedService {
  const implementation: AgentReleaseServiceServer = {
    downloadRelease: unary(log, async ({ releaseJson }, context) => {
      const agent = agentFor(context);
      if (agent === undefined) throw nodeDownError();
      try {
        const caller = readNodeMetadata(context.metadata);
        await agent.admitDownload({ caller, signal: context.signal });
        const node = management();
        if (node === undefined) throw new UnsupportedError('the node is not managed');
        const updateId = caller.update === undefined ? undefined : caller.run;
        return { progress: node.download(parseRelease(releaseJson), updateId) };
      } catch (error) {
        throw toRpcError(error);
      }
    }),
  };
  return {
    definition: AgentReleaseServiceService,
    implementation,
    access: { DownloadRelease: ['provisioner'] },
  };
}

function parseRelease(json: string): AgentRelease {
  const { data, error } = releaseSchema.safeParse(tryParseJson(json));
  if (data !== undefined) return data;
  const violations = error.issues.map(({ message }) => ({ field: 'release_json', description: message }));
  throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations });
}
