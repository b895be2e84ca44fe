// Creates the provisioning token verifier from the jwt_verify_cert setting.

import type { Clock } from '../../../shared/async/clock.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { RevokedTokens } from '../../../shared/trust/revoked-tokens.ts';
import { TokenVerifier } from '../../../shared/trust/token-verifier.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import { VerificationKeySource } from '../../../shared/trust/verification-key-source.ts';

/** A fleet normally shares one token, or a few. */
const tokenCacheSize = 10_000;

/**
 * Loads the verification key. A key file that changes is reloaded within a second.
 *
 * @returns undefined if jwt_verify_cert is not set
 * @throws ConfigError if the key cannot be used
 */
export async function openTokens(
  setting: string | undefined,
  revoked: RevokedTokens | undefined,
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
): Promise<TokenVerifier | undefined> {
  if (setting === undefined) return undefined;
  try {
    const warn = (message: string) =>
      log.warn({ event: 'verification_key_invalid' }, `jwt_verify_cert: ${message}`);
    const source = await VerificationKeySource.open(setting, { clock, warn });
    return new TokenVerifier(() => source.current(), tokenCacheSize, revoked);
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    const problem = { path: 'jwt_verify_cert', message: error.message };
    throw new ConfigError('the configuration of discovery', [problem]);
  }
}
