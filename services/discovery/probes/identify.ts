// The gRPC prober. Each probe opens a channel, calls Identify once and closes the channel.

import { type ChannelCredentials, Metadata } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.ts';
import { type IdentifyResponse, NodeAgentServiceService } from '../../../shared/gen/slipway/node/v1/node.ts';
import { nodeChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { describeCallFailure } from '../../../shared/grpc/client/describe-failure.ts';
import { DirectConnection } from '../../../shared/grpc/client/direct/connection.ts';
import {
  insecureNodeCredentials,
  learningNodeCredentials,
  pinnedNodeCredentials,
} from '../../../shared/grpc/client/node-credentials.ts';
import { RpcError, statusName } from '../../../shared/grpc/errors.ts';
import { parseBootId, parseIdentity } from '../../../shared/model/identity.ts';
import { verifyNodeKey } from '../../../shared/trust/node-key.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import type { ProbeResult, Prober } from '../model/prober.ts';

export interface GrpcProberOptions {
  readonly clock: Clock;
  /** If true, agents without a pinned certificate are probed in plaintext. */
  readonly insecure: boolean;
  readonly timeoutMs: number;
}

/** The same limit as in reports. */
const maxVersionLength = 128;

const method = NodeAgentServiceService.identify;

// Any host at a target address can answer, and hundreds of probes run at once.
/** A reply to a probe. @limit discovery The probe fails. */
const maxReplyBytes = 64 << 10;

const channelOptions = { ...nodeChannelOptions, 'grpc.max_receive_message_length': maxReplyBytes };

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
    const connection = new DirectConnection(address, credentials, channelOptions);
    try {
      const request = { path: method.path, message: method.requestSerialize({}), metadata: new Metadata() };
      const reply = await connection.call(request, { timeoutMs, signal });
      return resultOf(reply, presentedSha256);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return { kind: 'SILENT', why: `${statusName(error.code)}: ${describeCallFailure(error.message)}` };
    } finally {
      connection.close();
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

function resultOf(reply: Buffer, certificateSha256: string): ProbeResult {
  let response: IdentifyResponse;
  try {
    response = method.responseDeserialize(reply);
  } catch {
    return { kind: 'SILENT', why: 'the Identify response cannot be decoded' };
  }
  const identity = parseIdentity(response.identity);
  const bootId = parseBootId(response.bootId);
  if (identity === undefined || bootId === undefined) {
    return { kind: 'SILENT', why: 'the Identify response has no valid identity or boot ID' };
  }
  const { provisioning } = response;
  // Versions in reports cannot contain control characters, and consumers rely on that.
  const version = response.version.slice(0, maxVersionLength).replaceAll(/\p{Cc}/gu, '?');
  try {
    const nodeKey = response.nodeKey && verifyNodeKey(response.nodeKey, { identity, certificateSha256 });
    return { kind: 'ANSWERED', identity, bootId, provisioning, version, certificateSha256, nodeKey };
  } catch (error) {
    if (!(error instanceof TrustError)) throw error;
    return { kind: 'SILENT', why: `the Identify response has an invalid node key: ${error.message}` };
  }
}
