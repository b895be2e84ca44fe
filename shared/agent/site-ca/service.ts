// Implements SiteCaService, through which the provisioner delivers CA statements.

import { status } from '@grpc/grpc-js';
import { messageOf } from '../../errors.ts';
import { type SiteCaServiceServer, SiteCaServiceService } from '../../gen/slipway/node/v1/site_ca.ts';
import { RpcError } from '../../grpc/errors.ts';
import { unary } from '../../grpc/server/handler.ts';
import type { ServedService } from '../../grpc/server/server.ts';
import { memoizeLast } from '../../memoize-last.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { type CaStatement, parseStatements } from '../../trust/ca-statement.ts';
import type { SiteCa } from './site-ca.ts';

/** Returns the service, for a server that authenticates the provisioner. */
export function siteCaService(ca: SiteCa, log: Logger): ServedService {
  // Every node of a swarm receives the same text.
  const parseOnce = memoizeLast(parse);
  const implementation: SiteCaServiceServer = {
    applyCaStatements: unary(log, async ({ statementsJson }) => {
      store(ca, parseOnce(statementsJson));
      return { caStatement: ca.trust.caStatement };
    }),
  };
  return { definition: SiteCaServiceService, implementation, access: { ApplyCaStatements: ['provisioner'] } };
}

function parse(text: string): CaStatement[] {
  try {
    return parseStatements(text);
  } catch (cause) {
    throw new RpcError(status.INVALID_ARGUMENT, messageOf(cause), { reason: 'STATEMENTS_INVALID', cause });
  }
}

function store(ca: SiteCa, statements: readonly CaStatement[]): void {
  try {
    ca.apply(statements);
  } catch (cause) {
    const message = `the agent cannot write to its disk: ${messageOf(cause)}`;
    throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'STORAGE_FAILED', cause });
  }
}
