// Implements SiteCaService, through which the provisioner delivers CA statements.

import { status } from '@grpc/grpc-js';
import { messageOf } from '../../../shared/errors.js';
import type { SiteCaServiceServer } from '../../../shared/gen/slipway/node/v1/site_ca.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { type CaStatement, parseStatements } from '../../../shared/trust/ca-statement.js';
import type { SiteCa } from '../site-ca.js';

/** @param onChange called after the node has accepted a statement */
export function createSiteCaApi(ca: SiteCa, onChange: () => void, log: Logger): SiteCaServiceServer {
  return {
    applyCaStatements: unary(log, async ({ statementsJson }) => {
      if (store(ca, parse(statementsJson))) onChange();
      return { caStatement: ca.trust.caStatement };
    }),
  };
}

function parse(text: string): CaStatement[] {
  try {
    return parseStatements(text);
  } catch (cause) {
    throw new RpcError(status.INVALID_ARGUMENT, messageOf(cause), { reason: 'STATEMENTS_INVALID', cause });
  }
}

function store(ca: SiteCa, statements: readonly CaStatement[]): boolean {
  try {
    return ca.apply(statements);
  } catch (cause) {
    const message = `the agent cannot write to its disk: ${messageOf(cause)}`;
    throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'STORAGE_FAILED', cause });
  }
}
