// Loads the files of discovery in a backup. Unlike `config check`, it opens no listener.

import { existsSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import type { DiscoveryConfig } from '../../../services/discovery/config.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { ConfigError, collectProblems, type Problem } from '../../../shared/config-error.ts';
import { messageOf } from '../../../shared/errors.ts';
import { loadTls } from '../../../shared/grpc/server/load-tls.ts';
import { warningsTo } from '../../../shared/process/config-check.ts';
import { openStatementFile } from '../../../shared/tls/ca-statement-file.ts';
import { RevokedTokens } from '../../../shared/trust/revoked-tokens.ts';
import { VerificationKeySource } from '../../../shared/trust/verification-key-source.ts';

/** @throws ConfigError with each problem that would prevent the start */
export async function checkDiscoveryFiles(
  config: DiscoveryConfig,
  clock: Clock,
  warn: (warning: string) => void,
): Promise<void> {
  const log = warningsTo('discovery', warn);
  const problems: Problem[] = [];
  const tls = await collectProblems(problems, loadTls(config.tls, { service: 'discovery', clock, log }));
  tls?.files.close();
  const revoked = await collectProblems(problems, RevokedTokens.open(config.revoked_tokens, { clock, log }));
  revoked?.close();
  const statements = await collectProblems(problems, openStatementFile(config.ca_statements, { clock, log }));
  statements?.close();
  if (config.jwt_verify_cert !== undefined)
    await VerificationKeySource.open(config.jwt_verify_cert, { clock, warn }).catch((error: unknown) =>
      problems.push({ path: 'jwt_verify_cert', message: messageOf(error) }),
    );
  for (const target of config.targets)
    if (isAbsolute(target) && !existsSync(target))
      problems.push({ path: 'targets', message: `${target} does not exist` });
  if (problems.length > 0) throw new ConfigError('the configuration of discovery', problems);
}
