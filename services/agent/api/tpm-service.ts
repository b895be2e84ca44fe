// Implements TpmService, through which the node proves that it has its TPM.

import { status } from '@grpc/grpc-js';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import { messageOf } from '../../../shared/errors.ts';
import type { TpmServiceServer } from '../../../shared/gen/slipway/node/v1/tpm.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import { parseRunId } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { tpmProof } from '../../../shared/trust/tpm.ts';
import { type Tpm, tpmAlgorithms } from '../tpm/tpm.ts';
import { ownNameAndKey } from './own-identity.ts';

const maxCredentialBytes = 1_024;

/** @param currentAgent returns undefined between boots */
export function createTpmApi(
  tpm: Tpm,
  currentAgent: () => ServedAgent | undefined,
  log: Logger,
): TpmServiceServer {
  return {
    getTpmKeys: unary(log, (_request, { signal }) => tpm.keys(signal).catch(unavailable)),
    activateCredential: unary(log, async ({ credential, ...request }, { signal }) => {
      const algorithm = tpmAlgorithms.find((each) => each === request.algorithm);
      const runId = parseRunId(request.runId);
      if (algorithm === undefined || runId === undefined || credential.length > maxCredentialBytes) {
        const message = `expected a known algorithm, a run ID and a credential of at most ${maxCredentialBytes} bytes`;
        throw new RpcError(status.INVALID_ARGUMENT, message, { reason: 'ARGUMENT_INVALID' });
      }
      const subject = { ...ownNameAndKey(currentAgent()), runId };
      return {
        proof: tpmProof(await tpm.activate(algorithm, credential, signal).catch(unavailable), subject),
      };
    }),
  };
}

function unavailable(cause: unknown): never {
  throw new RpcError(status.FAILED_PRECONDITION, messageOf(cause), { reason: 'TPM_UNAVAILABLE', cause });
}
