// Parses and validates the options of the commands that create or name a provisioning token.

import { InvalidArgumentError } from 'commander';
import { DurationError, durationMs } from '../../shared/config/durations.ts';
import { ignoreErrors, messageOf } from '../../shared/errors.ts';
import { namePatternProblem } from '../../shared/model/name-pattern.ts';
import { ephemeralLimits, readProvisioningToken } from '../../shared/trust/provisioning-token.ts';
import { parseSigningKey, type SigningKey } from '../../shared/trust/signing-key.ts';
import { TrustError } from '../../shared/trust/trust-error.ts';
import { UsageError } from '../command-error.ts';
import { readText } from '../files/read.ts';
import type { Terminal } from '../terminal.ts';

/** Whole seconds, or undefined for a token that never expires. */
export type Validity = { readonly seconds: number | undefined };

/** Applies the services' rules for claims, which `--identity` and `--extensions` can break. */
export function assertReadable(token: string): void {
  try {
    readProvisioningToken(token);
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    throw new UsageError(`the services would reject this token: ${error.message}`);
  }
}

/** Parses a repeated `--identity`. */
export function addPattern(pattern: string, before: readonly string[] = []): string[] {
  const problem = namePatternProblem(pattern);
  if (problem !== undefined) throw new InvalidArgumentError(`Expected a glob, but ${problem}.`);
  return [...before, pattern.toLowerCase()];
}

/** @throws UsageError if the file is unreadable or not a key */
export async function readSigningKey(path: string, terminal: Terminal): Promise<SigningKey> {
  const text = await readText(path, 'the signing key', terminal);
  try {
    return parseSigningKey(text);
  } catch (error) {
    throw new UsageError(`${path} is not a valid signing key: ${messageOf(error)}`);
  }
}

/** Parses `--validity`. */
export function parseValidity(text: string): Validity {
  if (text === 'never') return { seconds: undefined };
  try {
    const seconds = Math.floor(durationMs(text) / 1000);
    if (seconds < 1) throw new InvalidArgumentError('Expected at least one second.');
    return { seconds };
  } catch (error) {
    if (error instanceof DurationError) throw new InvalidArgumentError(`${error.message}.`);
    throw error;
  }
}

/** Parses `--ephemeral`, and returns whole seconds. */
export function parseEphemeral(text: string): number {
  const { seconds = Number.POSITIVE_INFINITY } = parseValidity(text);
  if (seconds < ephemeralLimits.minSeconds || seconds > ephemeralLimits.maxSeconds)
    throw new InvalidArgumentError('Expected a duration from 1m to 365d.');
  return seconds;
}

/** Marks the output of `slipway user-data`. */
export const userDataNotice = '# Keep this user data private: it contains a provisioning token.';

/** The header and the claims of a token are JSON objects in base64url. */
const embeddedToken = /(?<![\w-])eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+/g;

/** @throws UsageError if the file is neither a provisioning token nor user data with one */
export async function readTokenFingerprint(file: string, terminal: Terminal): Promise<string> {
  const text = await readText(file, 'the token', terminal);
  if (text.includes(userDataNotice)) {
    // Other settings may hold tokens of other kinds.
    const [claims] = (text.match(embeddedToken) ?? []).flatMap(
      (each) => ignoreErrors(() => readProvisioningToken(each)) ?? [],
    );
    if (claims !== undefined) return claims.fingerprint;
  }
  try {
    return readProvisioningToken(text).fingerprint;
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    throw new UsageError(`${file} is not a provisioning token: ${error.message}; nothing was changed`);
  }
}
