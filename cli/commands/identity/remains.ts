// Describes what remains of a retired or forgotten node, with the next step for each part.

import type { NodeRemains, RemainingToken } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { describeCredential, isCredentialId } from '../../../shared/model/installation.ts';
import { count } from '../../../shared/text.ts';
import type { CommandOf } from '../../connection/options.ts';

/**
 * Returns indented lines that are not escaped for a terminal.
 *
 * @param describedTokens the fingerprints that earlier nodes have shown, to which this one's is added
 */
export function remainsLines(
  identity: string,
  remains: NodeRemains,
  describedTokens: Set<string>,
  commandOf: CommandOf,
): string[] {
  const { sharedSecrets, token, unchecked } = remains;
  const lines = [...credentialLines(remains), ...secretLines(identity, remains, commandOf)];
  if (sharedSecrets.length > 0)
    lines.push(
      `It can hold shared secrets: ${sharedSecrets.join(', ')}. If the machine is not wiped, replace them.`,
    );
  if (token !== undefined && !describedTokens.has(token.fingerprint)) {
    describedTokens.add(token.fingerprint);
    lines.push(...tokenLines(token, commandOf));
  }
  lines.push(...unchecked.map((each) => `Could not check ${each}. Repeat the command to check again.`));
  return lines.map((line) => `  ${line}`);
}

function credentialLines({ credentials }: NodeRemains): string[] {
  if (credentials.length === 0) return [];
  const lines = credentials.map(({ kind, name, expiresAt }) => {
    const id = name === '' ? kind : `${kind}:${name}`;
    return `Its ${isCredentialId(id) ? describeCredential(id) : id} is valid until ${expiresAt?.toISOString()}.`;
  });
  return [
    ...lines,
    '  Slipway cannot revoke credentials. If the machine is not wiped, deny its name in the services that accept them.',
  ];
}

function secretLines(
  identity: string,
  { secrets, storedSecrets }: NodeRemains,
  commandOf: CommandOf,
): string[] {
  const names = [...secrets, ...storedSecrets].sort();
  if (names.length === 0) return [];
  return [
    `Its own secrets remain: ${names.join(', ')}. Withdraw them wherever they are accepted, and delete them:`,
    ...secrets.map((name) => `  the file ${name}/${identity} in secrets_dir`),
    ...storedSecrets.map((name) => `  ${commandOf('secret', 'delete', name, '--node', identity)}`),
  ];
}

function tokenLines(
  { fingerprint, termsKnown, expiresAt, usesLeft }: RemainingToken,
  commandOf: CommandOf,
): string[] {
  const machines = usesLeft === undefined ? 'any number of machines' : count(usesLeft, 'more machine');
  const until = expiresAt === undefined ? 'and never expires' : `until ${expiresAt.toISOString()}`;
  return [
    termsKnown
      ? `Its token can still enrol ${machines}, ${until}.`
      : 'Its token is not revoked, and may still be valid.',
    `  Unless new machines need that token, run: ${commandOf('token', 'revoke', fingerprint)}`,
  ];
}
