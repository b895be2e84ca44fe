// Implements slipway.discovery.v1.CaStatementService, which serves the `ca_statements` file to any caller.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.js';
import { TokenBucket } from '../../../shared/async/token-bucket.js';
import type { CaStatementServiceServer } from '../../../shared/gen/slipway/discovery/v1/ca_statements.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import { memoizeLast } from '../../../shared/memoize-last.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { safeStatements } from '../../../shared/tls/ca-statement-file.js';
import type { TlsMaterial } from '../../../shared/tls/tls-material.js';
import { type CaStatement, formatStatements } from '../../../shared/trust/ca-statement.js';
import type { Files } from '../files.js';
import type { Intake } from '../reports/intake.js';

/** Separate from max_reports_per_second, which callers without a token must not be able to use up. */
const bandwidth = { bytesPerMs: 4_000, burstReplies: 32 };
const rateLimited = {
  reason: 'RATE_LIMITED',
  message: 'too many requests for the CA statements',
  retryAfterMs: 1_000,
};

/** Creates the handler. It withholds statements by the same rule as the provisioner. */
export function caStatementService(
  { tls, caStatements }: Pick<Files, 'tls' | 'caStatements'>,
  intake: Pick<Intake, 'checkSourceRate'>,
  clock: Clock,
  log: Logger,
): CaStatementServiceServer {
  const bucket = new TokenBucket(bandwidth.burstReplies);
  const format = memoizeLast((all: readonly CaStatement[] | undefined) =>
    memoizeLast((own: TlsMaterial | undefined) =>
      formatStatements(all && own ? safeStatements(all, own) : []),
    ),
  );
  return {
    getCaStatements: unary(log, async (_request, { peerHost }) => {
      const statementsJson = format(caStatements?.current)(tls?.files.current);
      const costMs = statementsJson.length / bandwidth.bytesPerMs;
      const refusal =
        intake.checkSourceRate(peerHost) ??
        (bucket.take(costMs, clock.monotonic()) ? undefined : rateLimited);
      if (refusal !== undefined) throw new RpcError(status.RESOURCE_EXHAUSTED, refusal.message, refusal);
      return { statementsJson };
    }),
  };
}
