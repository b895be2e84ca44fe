// The gRPC prober. Each probe opens a channel, calls Identify once and closes the channel.

import type { ChannelCredentials } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.js';
import { type IdentifyResponse, NodeAgentServiceClient } from '../../../shared/gen/slipway/node/v1/node.js';
import { callUnary } from '../../../shared/grpc/client/call.js';
import { ipTarget, nodeChannelOptions } from '../../../shared/grpc/client/channel.js';
import { describeCallFailure } from '../../../shared/grpc/client/describe-failure.js';
import {
  insecureNodeCredentials,
  learningNodeCredentials,
  pinnedNodeCredentials,
} from '../../../shared/grpc/client/node-credentials.js';
import { RpcError, statusName } from '../../../shared/grpc/errors.js';
import { parseBootId, parseIdentity } from '../../../shared/model/identity.js';
import type { ProbeResult, Prober } from '../model/prober.js';

export interface GrpcProberOptions {
  readonly clock: Clock;
  /** If true, agents without a pinned certificate are probed in plaintext. */
  readonly insecure: boolean;
  readonly timeoutMs: number;
}

/** The same limit as in reports. */
const maxVersionLength = 128;

export class GrpcProber implements Prober {
  readonly #options: GrpcProberOptions;
  readonly #plain: ChannelCredentials;

  constructor(options: GrpcProberOptions) {
    this.#options = options;
    this.#plain = insecureNodeCredentials(options.clock);
  }

  async identify(
    address: string,
    certificateSha256: string | undefined,
    signal: AbortSignal,
  ): Promise<ProbeResult> {
    const { timeoutMs } = this.#options;
    let presentedSha256 = certificateSha256 ?? '';
    const credentials = this.#credentials(certificateSha256, (hash) => {
      presentedSha256 = hash;
    });
    if (credentials === undefined) return { kind: 'SILENT', why: noEncryption };
    const client = new NodeAgentServiceClient(ipTarget(address), credentials, nodeChannelOptions);
    try {
      const response = await callUnary(client.identify.bind(client), {}, { timeoutMs, signal });
      return resultOf(response, presentedSha256);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return { kind: 'SILENT', why: `${statusName(error.code)}: ${describeCallFailure(error.message)}` };
    } finally {
      client.close();
    }
  }

  /** Returns undefined if the agent has no certificate and plaintext is not allowed. */
  #credentials(
    certificateSha256: string | undefined,
    onCertificate: (hash: string) => void,
  ): ChannelCredentials | undefined {
    const { clock, insecure, timeoutMs } = this.#options;
    const options = { clock, handshakeMs: timeoutMs };
    if (certificateSha256) return pinnedNodeCredentials(certificateSha256, options);
    if (insecure) return this.#plain;
    return certificateSha256 === undefined ? learningNodeCredentials(onCertificate, options) : undefined;
  }
}

const noEncryption = 'the agent has no certificate, but tls.mode is required';

function resultOf(response: IdentifyResponse, certificateSha256: string): ProbeResult {
  const identity = parseIdentity(response.identity);
  const bootId = parseBootId(response.bootId);
  if (identity === undefined || bootId === undefined) {
    return { kind: 'SILENT', why: 'the Identify response has no valid identity or boot ID' };
  }
  const { provisioning } = response;
  // Versions in reports cannot contain control characters, and consumers rely on that.
  const version = response.version.slice(0, maxVersionLength).replaceAll(/\p{Cc}/gu, '?');
  return { kind: 'ANSWERED', identity, bootId, provisioning, version, certificateSha256 };
}
