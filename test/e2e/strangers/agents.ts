// Fake agents and agent clients for tests in which an untrusted party impersonates a node, relays calls or replays
// proofs.

import { createHash, createHmac, generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { connect } from 'node:tls';
import { credentials } from '@grpc/grpc-js';
import { newEd25519Pair } from '../../support/e2e/compact-tokens.ts';
import {
  decode,
  encode,
  type Message,
  type MetadataEntries,
  RawChannel,
} from '../../support/e2e/raw-grpc.ts';
import type { Signer } from '../../support/e2e/raw-reports.ts';
import { agentPaths, type ListenAddress, methodOf, type RecordedCall, RecordingServer } from './servers.ts';

const namespace = 'slipway.node.v1';

export type Answer = (request: Message, call: RecordedCall) => Message | Promise<Message>;

/** The handlers of a fake agent, by method name. */
export type Answers = Readonly<Record<string, Answer>>;

/** Starts a fake agent. Methods without a handler fail. */
export function startAgent(
  listenAddress: ListenAddress,
  signer: Signer,
  answers: Answers,
): Promise<RecordingServer> {
  return RecordingServer.start(listenAddress, signer, agentPaths, async (call) => {
    const method = methodOf(call.path);
    const answer = answers[method];
    if (answer === undefined) throw new Error(`${method} has no handler`);
    const reply = await answer(decode(`${namespace}.${method}Request`, call.request), call);
    return encode(`${namespace}.${method}Response`, reply);
  });
}

/** Builds an Identify response. */
export function identifyResponse(identity: string, bootId: string): Message {
  return {
    identity,
    boot_id: bootId,
    challenge: randomBytes(32),
    provisioning: true,
    version: '0.99.1',
    features: { jwt: true, ed25519: true, pki: true, upgrades: false, ec_keys: true },
  };
}

/** Returns handlers that complete a provisioning run normally. */
export function normalHandlers(self: Message, token: string): Answers {
  const { publicKey, key } = newEd25519Pair();
  let digest: Buffer = Buffer.of();
  return {
    Identify: () => self,
    GetJwt: () => ({ jwt: token, ecdh_public: newExchangeKey() }),
    GenerateEd25519Key: ({ nonce }, { metadata }) => ({
      public_key: Buffer.from(publicKey, 'hex'),
      signature: signChallenge(String(self.identity), metadata['slipway-run'] ?? '', nonce as Buffer, key),
      directory: '/etc/node',
    }),
    GetInventory: () => ({ version: '0.99.1', machines_json: '[]', facts_json: '{}' }),
    Configure: (request) => {
      digest = digestOf(request);
      return { configuration_digest: digest };
    },
    Restart: () => ({}),
    GetRunStatus: () => ({ stage: 'RUN_STAGE_CONFIGURED', configuration_digest: digest }),
  };
}

function newExchangeKey(): Buffer {
  return generateKeyPairSync('x25519').publicKey.export({ type: 'spki', format: 'der' }).subarray(-32);
}

function signChallenge(identity: string, runId: string, nonce: Buffer, key: KeyObject): Buffer {
  const lines = ['slipway/v1/ed25519-challenge', identity, runId, nonce.toString('hex')];
  return sign(null, Buffer.from(lines.join('\n')), key);
}

const digestedFields = [
  'configuration_json',
  'key_pem',
  'certificate_pem',
  'ca_pem',
  'ssl_dir',
  'node_ecdh_public',
  'provisioner_ecdh_public',
  'server_jwt',
];

/** Computes the configuration digest independently of shared/trust/digest.ts. */
function digestOf(request: Message): Buffer {
  const hash = createHash('sha256');
  const count = (value: number) => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(value));
    hash.update(bytes);
  };
  const add = (value: unknown) => {
    const bytes = Buffer.isBuffer(value) ? value : Buffer.from(String(value));
    count(bytes.length);
    hash.update(bytes);
  };
  const { action_policies, opa_policies, secrets } = request;
  for (const field of digestedFields) add(request[field]);
  for (const map of [action_policies, opa_policies]) {
    const pairs = Object.entries(map as Message).sort();
    count(pairs.length);
    for (const part of pairs.flat()) add(part);
  }
  if (secrets) add((secrets as Message).salt);
  return hash.digest();
}

/** A client for a real agent. */
export class AgentClient {
  readonly #channel: RawChannel;
  /** The hex SHA-256 of the agent's certificate. */
  readonly #certificateSha256: string;

  private constructor(channel: RawChannel, certificateSha256: string) {
    this.#channel = channel;
    this.#certificateSha256 = certificateSha256;
  }

  /** @param address host:port */
  static async at(address: string): Promise<AgentClient> {
    const der = await peerCertificate(address);
    const base64 = der.toString('base64').replaceAll(/.{64}/g, '$&\n');
    const pem = Buffer.from(`-----BEGIN CERTIFICATE-----\n${base64}\n-----END CERTIFICATE-----\n`);
    const known = credentials.createSsl(pem, null, null, { checkServerIdentity: () => undefined });
    const channel = new RawChannel(address, known, { 'grpc.ssl_target_name_override': 'agent' });
    return new AgentClient(channel, createHash('sha256').update(der).digest('hex'));
  }

  identify(): Promise<Message> {
    return this.call('Identify', {});
  }

  /** @throws RefusedCall */
  call(method: string, request: Message, metadata: MetadataEntries = {}): Promise<Message> {
    return this.#channel.call(`node.v1.NodeAgentService/${method}`, request, metadata);
  }

  /**
   * Forwards a recorded call with the given metadata overrides.
   *
   * @throws RefusedCall
   */
  forward({ path, request, metadata }: RecordedCall, over: MetadataEntries = {}): Promise<Buffer> {
    const own = Object.entries(metadata).filter(([key]) => key.startsWith('slipway-'));
    return this.#channel.send(path, request, { ...Object.fromEntries(own), ...over });
  }

  /** Returns caller metadata with a valid proof for the agent's current boot. */
  async metadataWithProof(secret: string, runId: string): Promise<MetadataEntries> {
    const { identity, boot_id, challenge } = await this.identify();
    const lines = ['slipway/v1/caller', identity, runId, (challenge as Buffer).toString('hex')];
    const text = [...lines, this.#certificateSha256].join('\n');
    return {
      'slipway-proof': createHmac('sha256', secret).update(text).digest('hex'),
      'slipway-identity': String(identity),
      'slipway-boot': String(boot_id),
      'slipway-site': 'demo',
      'slipway-provisioner': 'stranger',
      'slipway-run': runId,
      'slipway-fence': String(Date.now()),
    };
  }
}

/** Returns the DER certificate that the server at the address presents. */
function peerCertificate(address: string): Promise<Buffer> {
  const [host = '', port = ''] = address.split(':');
  return new Promise((resolve, reject) => {
    const options = { host, port: Number(port), ALPNProtocols: ['h2'], rejectUnauthorized: false };
    const socket = connect(options, () => {
      resolve(socket.getPeerCertificate().raw);
      socket.destroy();
    });
    socket.once('error', reject);
  });
}
