// Finds the provisioning tokens that operators have requested, and that can still enrol a machine.

import { status } from '@grpc/grpc-js';
import { messageOf } from '../../../shared/errors.ts';
import { TokenServiceService, type TokenSummary } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { type OperatorConnection, statusOf } from '../../connection/first-connection.ts';
import type { CommandOf } from '../../connection/options.ts';
import { fetchTokens } from '../../connection/tokens.ts';
import { abbreviationLength, tokenState } from '../../presentation/tokens.ts';

export interface LiveTokens {
  readonly tokens: readonly TokenSummary[];
  /** Set if the tokens are unknown. */
  readonly whyUnknown?: string;
}

/** Keeps a command within the limit of RevokeTokens, and short enough to copy. */
const maxPerCommand = 20;

/** Never rejects. */
export async function fetchLiveTokens(connection: OperatorConnection, now: Date): Promise<LiveTokens> {
  try {
    const all = await fetchTokens({ ...connection, client: TokenServiceService }, '');
    return { tokens: all.filter((each) => tokenState(each, now.getTime()) === 'valid') };
  } catch (error) {
    const code = statusOf(error);
    return {
      tokens: [],
      whyUnknown: code === status.PERMISSION_DENIED ? 'only an admin can list them' : messageOf(error),
    };
  }
}

/** Returns a heading, a line for each token, and the commands that revoke them. */
export function liveTokenLines(
  name: string,
  tokens: readonly TokenSummary[],
  commandOf: CommandOf,
): string[] {
  const abbreviations = tokens.map(({ fingerprint }) => fingerprint.slice(0, abbreviationLength));
  const lines = [
    `${name} has ${count(tokens.length, 'live token')}:`,
    ...tokens.map((token, index) => `  ${abbreviations[index]}  ${termsOf(token)}`),
  ];
  for (let start = 0; start < tokens.length; start += maxPerCommand)
    lines.push(
      `  To revoke: ${commandOf('token', 'revoke', ...abbreviations.slice(start, start + maxPerCommand))}`,
    );
  return lines.map((line) => printable(line));
}

function termsOf({ uses, usesSpent, expiresAt }: TokenSummary): string {
  const left = uses === 0 ? 'any number of uses' : `${count(uses - usesSpent, 'use')} left`;
  return `${left}, ${expiresAt === undefined ? 'no expiry' : `until ${expiresAt.toISOString().slice(0, 10)}`}`;
}
