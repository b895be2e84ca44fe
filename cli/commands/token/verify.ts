// The `slipway token verify` command, which applies the same checks as the services.

import { type Command, Option } from 'commander';
import { systemClock } from '../../../shared/async/clock.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { formatUnixTime, textClaim } from '../../../shared/trust/claims.ts';
import { decodeToken } from '../../../shared/trust/compact-token.ts';
import {
  bootPurposes,
  identityProblem,
  verifyProvisioningToken,
} from '../../../shared/trust/provisioning-token.ts';
import { isRevoked, type TokenNames } from '../../../shared/trust/revoked-tokens.ts';
import { verifyServerToken } from '../../../shared/trust/server-token.ts';
import { isSignedBySeed } from '../../../shared/trust/signed-by-seed.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import type { VerificationKey } from '../../../shared/trust/verification-key.ts';
import { VerificationKeySource } from '../../../shared/trust/verification-key-source.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import {
  addConnectionOptions,
  type ConnectionOptions,
  connectionWords,
  resolveTarget,
} from '../../connection/options.ts';
import { readText } from '../../files/read.ts';
import { connectedSite } from '../../site/operators.ts';
import { readList } from '../../site/revocation-list.ts';
import { readRevocations, warnOfUnchecked } from '../../site/revocations.ts';
import type { Terminal } from '../../terminal.ts';

const purposes = ['provisioning', 'server'] as const;

type Purpose = (typeof purposes)[number];

export function addVerifyCommand(token: Command, terminal: Terminal): void {
  const command = token
    .command('verify')
    .description('Verify the signature, the dates and the claims of a provisioning token or a server token')
    .argument('<FILE>', 'token file ("-" for standard input)')
    .requiredOption(
      '--key <KEY>',
      "public key, as a file or ed25519 hex: the organisation's for a server token, the site's (jwt_verify_cert) for a provisioning token",
    )
    .addOption(
      new Option('--purpose <PURPOSE>', 'required purpose; taken from the token if omitted').choices([
        ...purposes,
      ]),
    )
    .option('--revoked-tokens <FILE>', 'also reject a provisioning token that this file lists')
    .option('--identity <NAME>', 'also require that the token is valid for this node')
    .addHelpText(
      'after',
      "\nWith a site or a context, it also checks that site's revocations, or warns that it cannot.\n" +
        'It does not count the uses of a limited token, which "slipway token list" shows.\n' +
        'Exit codes: 0 valid, 1 invalid, 2 invalid arguments or unreadable input.',
    );
  addConnectionOptions(command, 'provisioner').action(async (file: string, options: Options) => {
    const text = await readText(file, 'the token', terminal);
    const key = await openKey(options.key);
    try {
      terminal.out(`valid: ${printable(await verify(text, key, options, terminal))}\n`);
    } catch (error) {
      if (!(error instanceof TrustError)) throw error;
      if (error.fault === 'SIGNATURE' && (await isSignedBySeed(text, key))) {
        throw new UsageError(
          '--key: this is the private key that signed the token; pass the public key instead',
        );
      }
      throw new CommandError(`not valid, ${error.fault}: ${error.message}`);
    }
  });
}

interface Options extends ConnectionOptions {
  readonly key: string;
  readonly purpose?: Purpose;
  readonly revokedTokens?: string;
  readonly identity?: string;
}

async function openKey(setting: string): Promise<VerificationKey> {
  try {
    const source = await VerificationKeySource.open(setting, { clock: systemClock, warn: () => {} });
    return await source.current();
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    throw new UsageError(`--key: ${error.message}`);
  }
}

/** Returns a description of the verified token. Throws TrustError if it is invalid. */
async function verify(
  text: string,
  key: VerificationKey,
  options: Options,
  terminal: Terminal,
): Promise<string> {
  const { purpose: wanted, revokedTokens, identity: node } = options;
  const now = terminal.now().getTime() / 1000;
  if ((wanted ?? statedPurpose(text)) === 'provisioning') {
    const claims = await verifyProvisioningToken(text, key, now);
    if (revokedTokens !== undefined && isRevoked(await readList(revokedTokens), claims)) {
      throw new TrustError('REVOKED', `the token is listed in ${revokedTokens}`);
    }
    const problem = node === undefined ? undefined : identityProblem(claims, node);
    if (problem !== undefined) throw new TrustError('CLAIM', problem);
    await checkSiteRevocations(claims, options, terminal);
    const scope = claims.identities === undefined ? '' : ` for ${claims.identities.join(', ')}`;
    const kind =
      claims.joinRule === undefined ? 'a provisioning token' : `a join token (rule ${claims.joinRule})`;
    return `${kind}${scope}, ${endOf(claims.expiresAt)}`;
  }
  const { identity, expiresAt } = await verifyServerToken(text, key, now);
  if (node !== undefined && node.toLowerCase() !== identity.toLowerCase()) {
    throw new TrustError('CLAIM', `the token is for ${printable(identity)}, not for ${node}`);
  }
  return `a server token for ${identity}, ${endOf(expiresAt)}`;
}

/** @throws TrustError if the site that the connection leads to has revoked the token */
async function checkSiteRevocations(token: TokenNames, options: Options, terminal: Terminal): Promise<void> {
  const site = connectedSite(options, terminal);
  const quiet = { env: terminal.env, err: () => {} };
  const target = ignoreErrors(() => resolveTarget('provisioner', options, quiet));
  // Without any site, as in an image build, the command stays offline.
  if (site === undefined && target === undefined && connectionWords(options).length === 0) return;
  const sources = { sites: site ? [site.directory] : [], connections: () => [options], token };
  const found = await readRevocations(sources, terminal);
  if (found.hasToken) throw new TrustError('REVOKED', 'the site has revoked the token');
  warnOfUnchecked(found, terminal);
}

function endOf(expiresAt: number | undefined): string {
  return expiresAt === undefined ? 'no expiry' : `until ${formatUnixTime(expiresAt)}`;
}

/** Reads the unverified purpose claim to select the verifier, which checks the claim again. */
function statedPurpose(text: string): Purpose {
  const { claims } = decodeToken(text);
  const purpose = textClaim(claims, 'purpose') || textClaim(claims, 'sub');
  if (bootPurposes.some((each) => each === purpose)) return 'provisioning';
  if (purpose === 'choria_server') return 'server';
  throw new TrustError(
    'PURPOSE',
    `its purpose is ${JSON.stringify(purpose.slice(0, 50))}; only provisioning and server tokens can be verified`,
  );
}
