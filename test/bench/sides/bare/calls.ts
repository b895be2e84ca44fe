// Makes the RPCs of one run without state, retries or response validation. The proof, fence and server token that nodes
// require are built as cheaply as possible.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type CallOptions, type ClientUnaryCall, Metadata, type ServiceError } from '@grpc/grpc-js';
import { ConfigureRequest, NodeAgentServiceClient } from '../../../../shared/gen/slipway/node/v1/node.ts';
import { nodeChannelOptions } from '../../../../shared/grpc/client/channel.ts';
import {
  insecureNodeCredentials,
  pinnedNodeCredentials,
} from '../../../../shared/grpc/client/node-credentials.ts';
import { writeNodeMetadata } from '../../../../shared/grpc/node-metadata.ts';
import { toDuration } from '../../../../shared/grpc/time.ts';
import { newRunId } from '../../../../shared/model/identity.ts';
import { proof } from '../../../../shared/trust/proof.ts';
import { ipTarget } from '../../../support/ip-target.ts';
import { sampleInput } from '../../fleet/helper.ts';

export interface ReportedNode {
  readonly identity: string;
  /** host:port. */
  readonly address: string;
  /** Hex SHA-256 of the DER certificate. Empty without TLS. */
  readonly certificateSha256: string;
}

export interface CallsPlan {
  /** File with the provisioning secret, if there is one. */
  readonly secretFile: string | undefined;
  readonly features: { readonly jwt: boolean; readonly ed25519: boolean };
  readonly configurationJson: string;
  /** Server token for {@link sampleIdentity}. Empty without ed25519. */
  readonly sampleToken: string;
}

export const sampleIdentity = 'node-00000.swarm.local';

/**
 * Timeout for calls and handshakes. There are no retries here, so it is as long as all of the provisioner's attempts.
 */
const timeoutMs = 60_000;
const splay = toDuration(1_000);

type Method<Req, Res> = (
  request: Req,
  metadata: Metadata,
  options: Partial<CallOptions>,
  callback: (error: ServiceError | null, response: Res) => void,
) => ClientUnaryCall;

/**
 * Returns a function that provisions one node over a new channel and rejects on the first failed call.
 *
 * @param runHelper runs the helper, if the benchmark uses one
 */
export function bareCalls(
  { secretFile, features, configurationJson, sampleToken }: CallsPlan,
  runHelper: (input: string) => Promise<void>,
): (node: ReportedNode) => Promise<void> {
  const secret = secretFile === undefined ? '' : readFileSync(secretFile, 'utf8').trim();
  const insecure = insecureNodeCredentials();
  const [header, body = '', signature] = sampleToken.split('.');
  const sampleBody = JSON.parse(Buffer.from(body, 'base64url').toString() || 'null');
  let fence = BigInt(Date.now());

  return async ({ identity, address, certificateSha256 }) => {
    const channelCredentials =
      certificateSha256 === ''
        ? insecure
        : pinnedNodeCredentials(certificateSha256, { handshakeMs: timeoutMs });
    const client = new NodeAgentServiceClient(ipTarget(address), channelCredentials, nodeChannelOptions);
    const runId = newRunId();
    fence += 1n;
    const identified = await call(client.identify.bind(client), {}, new Metadata());
    const metadata = () =>
      writeNodeMetadata({
        proof: proof({ secret, identity, runId, challenge: identified.challenge, certificateSha256 }),
        identity,
        boot: identified.bootId,
        site: 'demo',
        provisioner: 'bare-00000000',
        run: runId,
        fence,
      });
    if (features.jwt) await call(client.getJwt.bind(client), {}, metadata());
    let serverJwt = '';
    let sslDir = '';
    if (features.ed25519) {
      const request = { nonce: randomBytes(32) };
      const key = await call(client.generateEd25519Key.bind(client), request, metadata());
      serverJwt = tokenFor(identity, key.publicKey);
      sslDir = key.directory;
    }
    await call(client.getInventory.bind(client), {}, metadata());
    await runHelper(sampleInput);
    const configuration = ConfigureRequest.fromPartial({ configurationJson, serverJwt, sslDir });
    await call(client.configure.bind(client), configuration, metadata());
    await call(client.restart.bind(client), { splay }, metadata());
    client.close();
  };

  /** Builds a token of realistic size with an invalid signature. Nodes check only whose key it contains. */
  function tokenFor(identity: string, publicKey: Buffer): string {
    const claims = { ...sampleBody, identity, public_key: publicKey.toString('hex') };
    return `${header}.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.${signature}`;
  }
}

function call<Req, Res>(method: Method<Req, Res>, request: Req, metadata: Metadata): Promise<Res> {
  return new Promise((resolve, reject) => {
    method(request, metadata, { deadline: Date.now() + timeoutMs }, (error, response) => {
      if (error === null) resolve(response);
      else reject(error);
    });
  });
}
