// The `slipway token provisioning` command, which creates the token that nodes boot with.

import { createPublicKey, type KeyObject, randomBytes } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { formatDuration } from '../../../shared/config/durations.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { count } from '../../../shared/text.ts';
import { formatUnixTime } from '../../../shared/trust/claims.ts';
import { mintProvisioningToken } from '../../../shared/trust/mint-provisioning-token.ts';
import { maxTokenUses, readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { rawPublicKey } from '../../../shared/trust/raw-keys.ts';
import { isSameKey } from '../../../shared/trust/same-key.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { parseVerificationKey } from '../../../shared/trust/verification-key.ts';
import { UsageError } from '../../command-error.ts';
import { readText } from '../../files/read.ts';
import { assertDistinctPaths, assertNoneExist, writeAtomically } from '../../files/write.ts';
import { readAuthorityPin } from '../../options/authority-hash.ts';
import { wholeNumberParser } from '../../options/parsers.ts';
import {
  addPattern,
  assertReadable,
  parseEphemeral,
  parseValidity,
  readSigningKey,
  type Validity,
} from '../../options/token.ts';
import { sitePaths } from '../../site/file-table.ts';
import { findSite } from '../../site/find.ts';
import { reportGrants } from '../../site/grants.ts';
import { enclosingSite, siteFile } from '../../site/layout.ts';
import type { Terminal } from '../../terminal.ts';

export function addProvisioningCommand(token: Command, terminal: Terminal): void {
  token
    .command('provisioning')
    .description('Create and sign the provisioning token that nodes boot with')
    .argument('<FILE>', 'output file for the token (mode 0600)')
    .requiredOption(
      '--signing-key <FILE>',
      "the site's private key: an ed25519 seed in hex, or an ed25519 or RSA key in PEM",
    )
    .option(
      '--secret-file <FILE>',
      'read the provisioning secret from the first line (default: generate one)',
    )
    .option(
      '--ca <FILE>',
      'CA certificate (PEM) to pin; nodes only report to discovery services that it signed',
    )
    .option(
      '--identity <PATTERN>',
      'accept the token only for matching identities; a glob such as "rack7-*.example.net" (repeatable)',
      addPattern,
    )
    .option(
      '--uses <N>',
      `enrol at most N nodes, up to ${maxTokenUses}; needs node_keys`,
      wholeNumberParser(1, maxTokenUses),
    )
    .option('--require-approval', 'make each new node wait for "slipway identity approve"; needs node_keys')
    .option('--rebindable', "for diskless nodes: let a new key replace an enrolled node's; needs --identity")
    .option(
      '--ephemeral <DURATION>',
      'forget each enrolled node after this much silence, 1m to 365d; needs node_keys',
      parseEphemeral,
    )
    .option('--default', 'start unconfigured nodes in provisioning mode')
    .option(
      '--validity <DURATION>',
      'validity, such as 30d or 1y, or "never" for no expiry (default: 1d with --uses or --require-approval, else 1y)',
      parseValidity,
    )
    .option('--org <NAME>', 'the organisation', 'choria')
    .option('--extensions <JSON>', 'JSON object with extra data for nodes and helpers', parseExtensions)
    .option('--url <URL>', 'broker URL (repeatable)', (url, before: string[] = []) => [...before, url])
    .option('--srv <DOMAIN>', 'domain whose SRV records list the brokers')
    .option('--secure', 'require TLS for broker connections')
    .option('--username <NAME>', 'broker user name')
    .option('--password-file <FILE>', 'file with the broker password')
    .option('--registration <PATH>', 'file on the node to publish as its registration')
    .option('--facts <PATH>', 'file on the node that contains its facts')
    .option('--protocol-v2', "use Choria's protocol version 2")
    .option('--upgrades', "allow upgrades of the node's release")
    .option('--force', 'overwrite existing files')
    .addHelpText('after', notes)
    .action((file: string, options: Options) => makeToken(file, options, terminal));
}

const notes = `
Without --secret-file, a new secret is written to FILE.secret. Add it as the first line of the provisioner's
existing token_file. On a new site, set token_file to that path instead.
One input file may be "-" for standard input. The options from --url to --upgrades are for agents that also
connect to Choria brokers; the mock node does not need them.

In an --identity glob, "*" matches any text including dots, "?" one character, and "[0-9a]" one of a set. Case is
ignored.

Keep the token private: it contains the secret, and its holder can take any name that is not bound to a node key.
`;

interface Options {
  readonly signingKey: string;
  readonly secretFile?: string;
  readonly ca?: string;
  readonly identity?: readonly string[];
  readonly default?: true;
  readonly uses?: number;
  readonly requireApproval?: true;
  readonly rebindable?: true;
  /** Seconds. */
  readonly ephemeral?: number;
  readonly validity?: Validity;
  readonly org: string;
  readonly extensions?: Readonly<Record<string, unknown>>;
  readonly url?: readonly string[];
  readonly srv?: string;
  readonly secure?: true;
  readonly username?: string;
  readonly passwordFile?: string;
  readonly registration?: string;
  readonly facts?: string;
  readonly protocolV2?: true;
  readonly upgrades?: true;
  readonly force?: true;
}

async function makeToken(file: string, options: Options, terminal: Terminal): Promise<void> {
  const inputs = [options.signingKey, options.secretFile, options.passwordFile, options.ca];
  if (inputs.filter((input) => input === '-').length > 1) {
    throw new UsageError('standard input ("-") can be used for only one file');
  }
  if (options.rebindable && options.identity === undefined)
    throw new UsageError(
      '--rebindable needs --identity, because any holder of the token can take over its nodes',
    );
  const force = options.force === true;
  assertDistinctPaths([file, options.signingKey, options.ca]);
  assertDistinctPaths([file, options.secretFile ?? `${file}.secret`, options.signingKey]);
  const newSecretFile = options.secretFile === undefined ? `${file}.secret` : undefined;
  if (!force) await assertNoneExist([file, ...(newSecretFile === undefined ? [] : [newSecretFile])]);

  const signingKey = await readSigningKey(options.signingKey, terminal);
  const secret = await readSecret(options.secretFile, terminal);
  const pin = options.ca === undefined ? undefined : await readAuthorityPin(options.ca, terminal);
  const password =
    options.passwordFile &&
    (await readText(options.passwordFile, 'the password', terminal, { secret: true }));
  const now = Math.floor(terminal.now().getTime() / 1000);
  const isLimited = options.uses !== undefined || options.requireApproval === true;
  const { seconds } = options.validity ?? parseValidity(isLimited ? '1d' : '1y');
  const expiresAt = seconds === undefined ? undefined : now + seconds;
  const token = await mintProvisioningToken(
    {
      secret,
      ...(expiresAt !== undefined && { expiresAt }),
      provisioningByDefault: options.default ?? false,
      ...pin,
      ...(options.identity && { identities: options.identity }),
      ...(options.uses !== undefined && { maxUses: options.uses }),
      requiresApproval: options.requireApproval ?? false,
      isRebindable: options.rebindable ?? false,
      ephemeralSeconds: options.ephemeral,
      organization: options.org,
      ...(options.extensions && { extensions: options.extensions }),
      secure: options.secure ?? false,
      urls: options.url ?? [],
      ...(options.srv !== undefined && { srvDomain: options.srv }),
      ...(options.registration !== undefined && { registrationFile: options.registration }),
      ...(options.facts !== undefined && { factsFile: options.facts }),
      ...(options.username !== undefined && { username: options.username }),
      ...(password && { password: new Secret(password) }),
      protocolV2: options.protocolV2 ?? false,
      allowUpdate: options.upgrades ?? false,
    },
    signingKey,
    now,
  );
  assertReadable(token);

  if (newSecretFile !== undefined) {
    await writeAtomically({ path: newSecretFile, text: `${secret.reveal()}\n`, isPrivate: true }, force);
  }
  await writeAtomically({ path: file, text: token, isPrivate: true }, force);
  const site = siteOfKey(options.signingKey, signingKey.key, terminal);
  await reportGrants({ site }, { token }, terminal);
  const lines = [
    `${file}  the token, ${expiresAt === undefined ? 'no expiry' : `valid until ${formatUnixTime(expiresAt)}`}`,
    ...(newSecretFile === undefined
      ? []
      : [
          `${newSecretFile}  the new secret; add it as the first line of the provisioner's existing token_file,`,
          '  or on a new site, set token_file to this path',
        ]),
    ...publicKeyLines(signingKey.key),
    ...(pin === undefined ? [] : [`CA, SHA-256: ${pin.caSha256}`]),
    ...(options.identity ? [`valid only for: ${options.identity.join(', ')}`] : []),
    ...(options.uses === undefined ? [] : [`enrols at most ${count(options.uses, 'node')}`]),
    ...(options.requireApproval ? ['each new node waits for "slipway identity approve"'] : []),
    ...(options.ephemeral
      ? [`its nodes are forgotten after ${formatDuration(options.ephemeral * 1000)} of silence`]
      : []),
    ...(isLimited ? [`fingerprint: ${readProvisioningToken(token).fingerprint}`] : []),
  ];
  terminal.out(`${lines.join('\n')}\n`);
  if (pin === undefined) {
    terminal.err('without --ca: nodes need their own copy of the CA certificate to report over TLS\n');
  }
  if (options.default !== true) {
    terminal.err(
      "without --default: a node enters provisioning mode only if its configuration enables it, unless it runs Slipway's agent\n",
    );
  }
}

/** Returns the site on this machine that accepts the key's tokens. No other site may see them. */
function siteOfKey(path: string, privateKey: KeyObject, { env }: Terminal): string | undefined {
  const accepts = (site: string) => {
    const text = readTextFile(siteFile(site, sitePaths.publicKey), maxFileBytes.credential);
    return isSameKey(parseVerificationKey(text).key, createPublicKey(privateKey));
  };
  const sites = [
    enclosingSite(dirname(resolve(path))),
    ignoreErrors(() => findSite({}, { env, err: () => {} })),
  ];
  return sites.find((site) => site !== undefined && ignoreErrors(() => accepts(site)));
}

/** Uses the first line, because the provisioner's `token_file` lists the newest secret first. */
async function readSecret(path: string | undefined, terminal: Terminal): Promise<Secret> {
  if (path === undefined) return new Secret(randomBytes(32).toString('base64url'));
  const [first = ''] = (await readText(path, 'the provisioning secret', terminal, { secret: true })).split(
    '\n',
  );
  return new Secret(first.trim());
}

function publicKeyLines(privateKey: KeyObject): string[] {
  if (privateKey.asymmetricKeyType === 'ed25519') {
    return [`verification key: ${rawPublicKey(privateKey).toString('hex')} (jwt_verify_cert)`];
  }
  const pem = createPublicKey(privateKey).export({ format: 'pem', type: 'spki' });
  return [`verification key (jwt_verify_cert, in a file):\n${String(pem).trimEnd()}`];
}

function parseExtensions(text: string): Readonly<Record<string, unknown>> {
  const wrong = new InvalidArgumentError('Expected a JSON object.');
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw wrong;
    return { ...value };
  } catch {
    throw wrong;
  }
}
