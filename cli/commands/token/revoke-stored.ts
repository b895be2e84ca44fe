// Revokes provisioning tokens at the provisioner, which stores the revocations and passes them to discovery.

import { status } from '@grpc/grpc-js';
import { RevokeTokensResponse } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { sha256Pattern } from '../../../shared/trust/stored-revocations.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { withTokens } from '../../connection/connect.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { fetchTokens, type TokenConnection } from '../../connection/tokens.ts';
import { printJson } from '../../presentation/json/print.ts';
import type { Terminal } from '../../terminal.ts';

/** The provisioner cannot store the revocation, but the file would work. */
const fileAlternatives = [status.FAILED_PRECONDITION, status.RESOURCE_EXHAUSTED];

/**
 * @param hashes fingerprints, or their first digits
 * @throws CommandError unless every service and the store have confirmed the revocation
 */
export async function revokeStored(
  hashes: readonly string[],
  options: ConnectionOptions & { readonly json?: true },
  terminal: Terminal,
): Promise<void> {
  const { fingerprints, reach } = await withTokens(options, terminal, async (connection) => {
    const unique = new Set<string>();
    for (const hash of hashes) unique.add(await expand(hash, connection));
    const fingerprints = [...unique];
    return { fingerprints, reach: await revoke(fingerprints, connection) };
  });
  if (options.json) {
    await printJson('slipway.provisioner.v1.RevokeTokensResponse', RevokeTokensResponse, reach, terminal);
  } else {
    for (const fingerprint of fingerprints) terminal.out(`Revoked the token ${fingerprint}.\n`);
    terminal.out(`Enforced by ${printable(reach.enforcedBy.join(', '))}.\n`);
    const token = fingerprints.length === 1 ? fingerprints.join() : 'FINGERPRINT';
    terminal.out(`Enrolled nodes keep their names; see "slipway identity list --token ${token}".\n`);
    terminal.out('Those that have no configuration yet will not receive one.\n');
  }
  if (reach.unconfirmed.length === 0) return;
  const lines = reach.unconfirmed.map((each) => `\n  not confirmed by ${printable(each)}`);
  throw new CommandError(
    `the revocation is incomplete; the provisioner keeps trying, so repeat the command later to check${lines.join('')}`,
  );
}

async function expand(hash: string, connection: TokenConnection): Promise<string> {
  if (sha256Pattern.test(hash)) return hash;
  const [match, ...others] = await fetchTokens(connection, hash);
  if (match === undefined) {
    throw new CommandError(
      `no listed token has a fingerprint that starts with ${hash}; pass the token's file or its whole fingerprint`,
      { exitCode: exitCodes.notFound },
    );
  }
  if (others.length === 0) return match.fingerprint;
  throw new UsageError(`several fingerprints start with ${hash}; pass one from "slipway token list --json"`);
}

async function revoke(
  fingerprints: string[],
  { client, call }: TokenConnection,
): Promise<RevokeTokensResponse> {
  try {
    return await call(client.revokeTokens, { fingerprints });
  } catch (error) {
    if (!(error instanceof CommandError && error.cause instanceof RpcError)) throw error;
    const { message, cause } = error;
    if (!fileAlternatives.includes(cause.code)) throw error;
    throw new CommandError(
      `${message}\nTo revoke by file, run this for every copy of the services' revoked_tokens file:\n  slipway token revoke ${fingerprints.join(' ')} --revoked-tokens FILE`,
      { cause },
    );
  }
}
