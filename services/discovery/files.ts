// Opens the files that the settings name at startup, and reports all problems together.

import type { Clock } from '../../shared/async/clock.ts';
import { ConfigError, collectProblems, type Problem } from '../../shared/config-error.ts';
import { messageOf } from '../../shared/errors.ts';
import { loadTls, type Tls } from '../../shared/grpc/server/load-tls.ts';
import { tryNormaliseAddress } from '../../shared/net/typed-address.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { openStatementFile, type StatementFile } from '../../shared/tls/ca-statement-file.ts';
import { RevokedTokens } from '../../shared/trust/revoked-tokens.ts';
import type { TokenVerifier } from '../../shared/trust/token-verifier.ts';
import type { DiscoveryConfig } from './config.ts';
import { parseTargetList, TargetListError } from './probes/target-list.ts';
import { isFile, type ReadText } from './probes/targets.ts';
import { openTokens } from './reports/tokens.ts';

export interface Files {
  /** Undefined if tls.mode is insecure. */
  readonly tls: Tls | undefined;
  /** Undefined if tokens are not verified. */
  readonly tokens: TokenVerifier | undefined;
  readonly caStatements: StatementFile | undefined;
  /** Stops watching the files for changes. */
  close(): void;
}

export interface FilesOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly readText: ReadText;
  /** Set by `config check`, which rejects unusable target files and logs their invalid lines. */
  readonly strictTargets?: boolean;
}

/** @throws ConfigError listing every setting whose file cannot be used */
export async function openFiles(config: DiscoveryConfig, options: FilesOptions): Promise<Files> {
  const problems: Problem[] = [];
  const revoked = await collectProblems(problems, RevokedTokens.open(config.revoked_tokens, options));
  const [tls, tokens, caStatements] = await Promise.all([
    collectProblems(problems, loadTls(config.tls, { service: 'discovery', ...options }, revoked)),
    collectProblems(problems, openTokens(config.jwt_verify_cert, revoked, options)),
    collectProblems(problems, openStatementFile(config.ca_statements, options)),
    collectProblems(problems, checkTargets(config.targets, options)),
  ]);
  const close = () => {
    tls?.files.close();
    revoked?.close();
    caStatements?.close();
  };
  if (problems.length === 0) return { tls, tokens, caStatements, close };
  close();
  throw new ConfigError('the configuration of discovery', problems);
}

/**
 * An unreadable file is an error at startup, because the entry is probably a mistyped address. Unusable content is
 * only logged, so that discovery still serves the nodes that report.
 */
async function checkTargets(
  targets: readonly string[],
  { readText, log, strictTargets = false }: FilesOptions,
): Promise<void> {
  const problems: Problem[] = [];
  for (const [index, target] of targets.entries()) {
    if (!isFile(target)) continue;
    const path = `targets[${index}]`;
    try {
      const list = parseTargetList(await readText(target));
      // A running service logs invalid lines in its first cycle.
      if (!strictTargets) continue;
      for (const warning of list.warnings)
        log.warn({ event: 'targets_invalid' }, `${path}: ${target}, ${warning}`);
      if (list.targets.length === 0)
        log.warn({ event: 'targets_invalid' }, `${path}: ${target} lists no targets`);
    } catch (error) {
      const why = messageOf(target.startsWith('/') ? error : tryNormaliseAddress(target));
      const message =
        error instanceof TargetListError
          ? `${target}: ${error.message}`
          : `is neither host:port nor a readable file: ${why}`;
      if (strictTargets || !(error instanceof TargetListError)) problems.push({ path, message });
      else log.error({ event: 'targets_invalid' }, `${path}: ${message}`);
    }
  }
  if (problems.length > 0) throw new ConfigError('the configuration of discovery', problems);
}
