// Implements slipway.discovery.v1.CaStatementService, which serves the `ca_statements` file to any caller.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.ts';
import { TokenBucket } from '../../../shared/async/token-bucket.ts';
import type { CaStatementServiceServer } from '../../../shared/gen/slipway/discovery/v1/ca_statements.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import { memoizeLast } from '../../../shared/memoize-last.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { safeStatements } from '../../../shared/tls/ca-statement-file.ts';
import type { TlsMaterial } from '../../../shared/tls/tls-material.ts';
import { type CaStatement, formatStatements } from '../../../shared/trust/ca-statement.ts';
import type { Files } from '../files.ts';
import type { Intake } from '../reports/intake.ts';

// Separate from max_reports_per_second, which callers without a token must not be able to use up.
/**
 * The bytes per second of all GetCaStatements replies.
 * @limit discovery `RESOURCE_EXHAUSTED`, `RATE_LIMITED`. The node retries.
 */
const replyBytesPerSecond = 4_000_000;

/**
 * The GetCaStatements replies in one burst.
 * @limit discovery Further replies are subject to the limit on bytes per second.
 */
const burstReplies = 32;

/** Creates the handler. A call fails with RESOURCE_EXHAUSTED if it exceeds its source's rate or the bandwidth. */
export function caStatementService(
  { tls, caStatements }: Pick<Files, 'tls' | 'caStatements'>,
  intake: Pick<Intake, 'checkSourceRate'>,
  clock: Clock,
  log: Logger,
): CaStatementServiceServer {
  const bucket = new TokenBucket(burstReplies);
  // The reply is cached until the statements or the TLS files are reloaded.
  const formatterFor = memoizeLast(cachingFormatter);
  return {
    getCaStatements: unary(log, async (_request, { peerHost }) => {
      const format = formatterFor(caStatements?.current);
      const statementsJson = format(tls?.files.current);

      const refusal = intake.checkSourceRate(peerHost);
      if (refusal !== undefined) throw new RpcError(status.RESOURCE_EXHAUSTED, refusal.message, refusal);

      const costMs = (1000 * statementsJson.length) / replyBytesPerSecond;
      const hasBandwidth = bucket.take(costMs, clock.monotonic());
      if (!hasBandwidth) {
        throw new RpcError(status.RESOURCE_EXHAUSTED, 'too many requests for the CA statements', {
          reason: 'RATE_LIMITED',
          retryAfterMs: 1_000,
        });
      }
      return { statementsJson };
    }),
  };
}

/**
 * Returns a function that formats the statements as JSON, and caches its last result. Like the provisioner, it
 * withholds statements that would keep nodes from reaching a service with the given TLS files.
 */
function cachingFormatter(
  statements: readonly CaStatement[] | undefined,
): (tls: TlsMaterial | undefined) => string {
  return memoizeLast((tls) => {
    if (statements === undefined || tls === undefined) return formatStatements([]);
    return formatStatements(safeStatements(statements, tls));
  });
}
