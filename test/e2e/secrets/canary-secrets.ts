// Creates a site in which every secret is a canary, and helper replies that contain those secrets.

import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Trust } from '../../../cli/demo/launch/trust.ts';
import { sitePaths } from '../../../cli/site/file-table.ts';
import {
  mintProvisioningToken,
  type NewProvisioningToken,
} from '../../../shared/trust/mint-provisioning-token.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { parseSigningKey, signToken } from '../../../shared/trust/signing-key.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { newEd25519Pair } from '../../support/e2e/compact-tokens.ts';
import { webProfile } from '../../support/e2e/init-stack.ts';
import type { NodeFiles } from '../../support/e2e/node-files.ts';
import type { RotatingIssuer } from '../../support/e2e/rotating-issuer.ts';
import { Canary } from './leak-detection.ts';

/** The text canaries, which are embedded in tokens, configurations and invalid files. */
export const texts = {
  newest: Canary.text('the newest provisioning secret'),
  older: Canary.text('the older provisioning secret'),
  foreign: Canary.text("another site's provisioning secret"),
  password: Canary.text('the password in provisioning tokens'),
  setting: Canary.text('a value of a configuration'),
  policy: Canary.text('a policy'),
  template: Canary.text("the content of a profile's file"),
  webhookKey: Canary.text('a webhook secret'),
  webhookPassword: Canary.text("the password in a webhook's URL"),
  webhookToken: Canary.text("the token in a webhook's URL"),
  webhookHeader: Canary.text("the value of a webhook's header"),
  webhookHeaderFile: Canary.text("the content of a webhook's header file"),
  broken: Canary.text('the content of an invalid file or value'),
};

const secretFile = { path: '/etc/app.conf', content: `password = ${texts.template.text}\n`, mode: '0600' };

/** Two nodes get a secret and certificates. The profile of a third fails, and the other nodes go to the helper. */
export const canaryProfiles = [
  { ...webProfile, match: { identity: ['node-00019.*', 'node-00020.*'] }, files: [secretFile] },
  {
    name: 'failing',
    match: { identity: 'node-00021.*' },
    files: [{ ...secretFile, content: `${secretFile.content}{{ facts.absent }}` }],
  },
];

export class CanarySecrets {
  readonly texts = texts;
  readonly #trust: Trust;
  readonly #canaries: Canary[] = Object.values(texts);

  constructor(trust: Trust, issuer: RotatingIssuer) {
    this.#trust = trust;
    const { organisation, paths } = issuer;
    this.#add("the organisation's key", Buffer.from(organisation.seed, 'hex'));
    this.#add('the key that signs provisioning tokens', this.#read(trust.signingKey));
    this.#add('the key that signs server tokens', this.#read(paths.jwt_signing_key));
    this.#addToken('the signing token', readFileSync(paths.jwt_signing_token, 'utf8'));
    for (const name of readdirSync(trust.certificates).filter((file) => file.endsWith('-key.pem'))) {
      const key = createPrivateKey(readFileSync(join(trust.certificates, name)));
      this.#addKey(`the key in ${name}`, key);
    }
  }

  get all(): readonly Canary[] {
    return this.#canaries;
  }

  /** Writes a provisioning token with a password, both of which are canaries, and returns its path. */
  async makeToken(
    name: string,
    options: Partial<NewProvisioningToken> & { readonly cht: Canary },
  ): Promise<string> {
    const { cht, ...others } = options;
    const token = {
      secret: new Secret(cht.text),
      username: 'provisioner',
      password: new Secret(this.texts.password.text),
      provisioningByDefault: true,
      ...others,
    };
    const now = Math.floor(Date.now() / 1000);
    return this.#write(name, await mintProvisioningToken(token, this.#signingKey, now));
  }

  /** Writes a token with arbitrary claims, signed by the site, and returns its path. */
  async makeOddToken(name: string, claims: object): Promise<string> {
    return this.#write(name, await signToken(claims, this.#signingKey));
  }

  /** Writes a token signed by another site and returns its path. */
  async makeForeignToken(name: string): Promise<string> {
    const { seed } = newEd25519Pair();
    const token = { secret: new Secret(this.texts.newest.text), provisioningByDefault: true };
    const now = Math.floor(Date.now() / 1000);
    return this.#write(name, await mintProvisioningToken(token, parseSigningKey(seed), now));
  }

  /** PEM of the key that signs provisioning tokens. */
  get signingKeyPem(): string {
    return pemOf(this.#signingKey.key);
  }

  /**
   * Writes the replies for test/e2e/helpers/recording.sh: a valid default, and faulty replies that contain secrets.
   *
   * @returns the expected number of failed runs per reason
   */
  async writeAnswers(folder: string): Promise<Readonly<Record<string, number>>> {
    mkdirSync(join(folder, 'answers'), { recursive: true });
    mkdirSync(join(folder, 'records'));
    const { setting, policy, broken } = this.texts;
    const configuration = { 'plugin.choria.server.provision': 'false', 'plugin.password': setting.text };
    const good = { configuration, action_policies: { 'site.policy': policy.text } };
    const truncated = JSON.stringify(good).slice(0, -20);
    const { certificatePem, keyPem: pkcs8 } = await makeCertificate({ key: 'RSA' });
    const key = createPrivateKey(pkcs8);
    this.#addKey("the helper's key for a node", key);
    const pkcs1 = String(key.export({ type: 'pkcs1', format: 'pem' }));
    this.#addPem("the helper's key for a node, in PEM", pkcs1);
    const pss = String(
      generateKeyPairSync('rsa-pss', { modulusLength: 2048 }).privateKey.export({
        type: 'pkcs8',
        format: 'pem',
      }),
    );
    this.#addPem("the helper's key for a node, in PKCS#8", pkcs8);
    this.#addPem("the helper's key of the wrong kind, in PEM", pss);
    const other = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
    this.#addKey("the helper's key that matches no certificate", other);
    const answers: Readonly<
      Record<string, { out: object | string; err?: string; sh?: string; reason?: string }>
    > = {
      default: { out: good },
      'node-00002': { out: { ...good, key: pkcs8, certificate: certificatePem, ca: certificatePem } },
      'node-00003': { out: good, err: 'helper stderr marker', sh: 'exit 3', reason: 'HELPER_EXIT' },
      'node-00004': { out: truncated, reason: 'HELPER_INVALID' },
      'node-00005': { out: `${setting.text} ${truncated}`, reason: 'HELPER_INVALID' },
      'node-00006': { out: { configuration: [setting.text] }, reason: 'HELPER_INVALID' },
      'node-00007': { out: { ...good, key: { pem: pkcs1 } }, reason: 'HELPER_INVALID' },
      'node-00008': { out: { ...good, key: pss }, reason: 'KEY_INVALID' },
      'node-00009': { out: { ...good, key: broken.text }, reason: 'KEY_INVALID' },
      'node-00010': { out: { ...good, key: pemAround(broken.text) }, reason: 'KEY_INVALID' },
      'node-00011': {
        out: {
          ...good,
          key: String(other.export({ type: 'pkcs1', format: 'pem' })),
          certificate: certificatePem,
        },
        reason: 'KEY_INVALID',
      },
      'node-00012': { out: { configuration: { x: `${setting.text}\n` } }, reason: 'RPC_FAILED' },
      'node-00013': {
        out: { ...good, action_policies: { 'site.rego': policy.text } },
        reason: 'RPC_FAILED',
      },
      'node-00014': { out: { ...good, server_claims: { exp: -1 } }, reason: 'SERVER_CLAIMS_EXPIRED' },
      'node-00015': {
        out: truncated,
        err: 'the site is slow',
        sh: 'exec sleep 1000',
        reason: 'HELPER_TIMEOUT',
      },
      'node-00016': { out: { ...good, configuration: {} }, reason: 'EMPTY_CONFIGURATION' },
    };
    const reasons: Record<string, number> = {};
    for (const [label, { out, err, sh, reason }] of Object.entries(answers)) {
      const write = (kind: string, text: string) =>
        writeFileSync(join(folder, 'answers', `${label}.${kind}`), text);
      write('out', typeof out === 'string' ? out : JSON.stringify(out));
      if (err !== undefined) write('err', `${err}\n`);
      if (sh !== undefined) write('sh', `${sh}\n`);
      if (reason !== undefined) reasons[reason] = (reasons[reason] ?? 0) + 1;
    }
    return reasons;
  }

  /** Adds the keys of the site's CAs and its digest key as canaries. */
  addSite(directory: string): void {
    for (const name of [sitePaths.nodeCaKey, sitePaths.sshCaKey])
      this.#addKey(`the key in ${name}`, createPrivateKey(readFileSync(join(directory, name))));
    this.#add('the digest key', this.#read(join(directory, sitePaths.digestKey)));
  }

  /** Adds the keys and the server token that a node has now as canaries. */
  addNode(node: NodeFiles): void {
    const { identity } = node;
    const tlsKey = 'helper-files/etc/nginx/tls/key.pem';
    this.#add(`the node key of ${identity}`, Buffer.from(JSON.parse(node.read('node-key.json')).seed, 'hex'));
    if (node.has(tlsKey)) this.#addKey(`the TLS key of ${identity}`, createPrivateKey(node.read(tlsKey)));
    if (!node.has('server.jwt')) return;
    this.#add(`the key of ${identity}`, this.#read(node.path('server.seed')));
    this.#addToken(`the server token of ${identity}`, node.read('server.jwt'));
  }

  get #signingKey() {
    return parseSigningKey(readFileSync(this.#trust.signingKey, 'utf8'));
  }

  #write(name: string, token: string): string {
    const path = join(this.#trust.certificates, '..', name);
    writeFileSync(path, token);
    this.#addToken(`the token ${name}`, token);
    return path;
  }

  #read(path: string): Buffer {
    return Buffer.from(readFileSync(path, 'utf8').trim(), 'hex');
  }

  #add(name: string, secret: string | Buffer): void {
    this.#canaries.push(new Canary(name, secret));
  }

  /** Only the signature is a canary. The claims are not secret, except for the text canaries. */
  #addToken(name: string, token: string): void {
    this.#add(name, token.trim().slice(token.lastIndexOf('.') + 1));
  }

  /** Adds two lines of an RSA key's PEM that contain no part of the public key. */
  #addPem(name: string, pem: string): void {
    const lines = pem.split('\n');
    for (const line of [lines[12], lines[20]]) this.#add(name, line ?? '');
  }

  /** Adds the first 32 bytes of each private number. A leak of the whole number includes them. */
  #addKey(name: string, key: KeyObject): void {
    const { d, p, q } = key.export({ format: 'jwk' });
    for (const part of [d, p, q]) {
      if (typeof part === 'string') this.#add(name, Buffer.from(part, 'base64url').subarray(0, 32));
    }
  }
}

function pemOf(key: KeyObject): string {
  return String(key.export({ type: 'pkcs8', format: 'pem' }));
}

/** Wraps text in private key PEM markers. */
export function pemAround(text: string): string {
  return `-----BEGIN RSA PRIVATE KEY-----\n${text}\n-----END RSA PRIVATE KEY-----\n`;
}
