// Implements slipway.discovery.v1.CallHomeService, which receives the streams of nodes that call home.

import { randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../shared/async/clock.ts';
import type {
  CallHomeRequest,
  CallHomeResponse,
  CallHomeServiceServer,
  Hello,
} from '../../../shared/gen/slipway/discovery/v1/call_home.ts';
import type { ReportRequest } from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { invalidRequest, RpcError } from '../../../shared/grpc/errors.ts';
import {
  type DuplexCall,
  type DuplexHandler,
  duplexStream,
} from '../../../shared/grpc/server/duplex-call.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import type { Endpoints } from '../../../shared/net/connection-limiter.ts';
import {
  keepaliveHeader,
  keepaliveNumber,
  maxFrameBytes,
  maxTunnelsPerStream,
  windowBytes,
} from '../../../shared/tunnel/protocol.ts';
import { NodeStream } from '../call-home/node-stream.ts';
import type { Admission, Switchboard } from '../call-home/switchboard.ts';
import type { Report } from '../model/announcement.ts';
import { isSameBoot } from '../model/boot.ts';
import type { Registry } from '../registry/registry.ts';
import { acceptReport, type RegistryServiceOptions, type StreamChecks } from './registry-service.ts';

export interface CallHomeServiceOptions extends RegistryServiceOptions {
  readonly switchboard: Switchboard;
  readonly registry: Pick<Registry, 'receiveKeepalive'>;
  readonly heartbeatMs: number;
  readonly clock: Clock;
  /** Moves a connection out of the quota for anonymous peers, which would evict long-lived streams. */
  readonly markAuthenticated: (connection: Endpoints) => void;
}

const nonceBytes = 32;
const keepOpenRetryMs = 200_000;

/** Flow control keeps a correct node below this. */
const maxBacklogBytes = (maxTunnelsPerStream + 1) * windowBytes;

/** Creates the CallHome handler. */
export function callHomeService(options: CallHomeServiceOptions): CallHomeServiceServer {
  return { callHome: duplexStream(options, maxBacklogBytes, (call) => new CallHomeCall(options, call)) };
}

class CallHomeCall implements DuplexHandler<CallHomeRequest> {
  readonly #options: CallHomeServiceOptions;
  readonly #call: DuplexCall<CallHomeResponse>;
  readonly #nonce = randomBytes(nonceBytes);
  readonly #stream: NodeStream;
  /** The boot that signed the nonce. Undefined until the stream is held. */
  #boot: Pick<Report, 'identity' | 'bootId' | 'certificateSha256'> | undefined;
  #keepOpen = false;
  #isOpen = true;
  #endCause: 'CLOSED' | 'LOST' = 'LOST';

  constructor(options: CallHomeServiceOptions, call: DuplexCall<CallHomeResponse>) {
    const { clock, heartbeatMs } = options;
    this.#options = options;
    this.#call = call;
    this.#stream = new NodeStream(
      {
        sendFrame: (value) => call.send({ message: { $case: 'frame', value } }, value.data.length),
        sendHeartbeat: (number) => call.send({ message: { $case: 'heartbeat', value: { number } } }),
        dismiss: () => call.end(),
        abort: (why) => call.end(new RpcError(status.UNAVAILABLE, why)),
      },
      clock,
      heartbeatMs,
    );
    call.sendHeaders({ [keepaliveHeader]: '1' });
    const challenge = { nonce: this.#nonce, heartbeatInterval: toDuration(heartbeatMs) };
    call.send({ message: { $case: 'challenge', value: challenge } });
  }

  message({ message }: CallHomeRequest): void | Promise<void> {
    if (this.#boot === undefined) {
      if (message?.$case !== 'hello') throw invalidRequest([], 'the first message must be a Hello');
      return this.#onHello(message.value);
    }
    switch (message?.$case) {
      case 'hello':
        throw invalidRequest([], 'a stream has only one Hello');
      case 'report':
        return this.#onReport(message.value);
      case 'heartbeat':
        if (message.value.number === keepaliveNumber)
          return this.#options.registry.receiveKeepalive(this.#boot);
        return this.#stream.receiveEcho(message.value.number);
      case 'frame':
        if (message.value.data.length > maxFrameBytes)
          throw invalidRequest([], `a frame exceeds ${maxFrameBytes} bytes`);
        return this.#stream.receive(message.value);
      case 'goodbye':
        this.#endCause = 'CLOSED';
        return this.#call.end();
      case undefined:
        // A later version of the agent may send other messages.
        return;
    }
  }

  ended(): void {
    this.#isOpen = false;
    if (this.#boot === undefined) return;
    this.#options.switchboard.streamEnded(this.#boot, this.#stream, this.#endCause);
  }

  async #onHello({ report: request, nonceSignature, keepOpen, repeated }: Hello): Promise<void> {
    if (request === undefined) throw invalidRequest([], 'the Hello has no report');
    const { switchboard, markAuthenticated } = this.#options;
    this.#keepOpen = keepOpen;
    const admission = await this.#submit(request, {
      proof: { nonce: this.#nonce, signature: nonceSignature },
      isResent: repeated,
      screen: (report) => {
        // Otherwise each attempt of a node that finds no place would announce its old configuration again.
        if (repeated && keepOpen && report.type === 'PROVISIONED' && !switchboard.mayKeepOpen(report))
          throw keepOpenLimit();
      },
    });
    if (admission.held && this.#isOpen) markAuthenticated(this.#call.connection());
    this.#answer(admission);
  }

  async #onReport(request: ReportRequest): Promise<void> {
    const screen = (report: Report) => {
      if (report.identity === this.#boot?.identity && isSameBoot(report, this.#boot)) return;
      throw invalidRequest([], 'the report is not from the boot that started the stream');
    };
    this.#answer(await this.#submit(request, { screen }));
  }

  async #submit(request: ReportRequest, checks: StreamChecks): Promise<Admission> {
    const { switchboard } = this.#options;
    let verified: Report | undefined;
    const screen = (report: Report) => {
      checks.screen(report);
      verified = report;
    };
    try {
      const { report, reply } = await acceptReport(this.#options, request, this.#call.context, {
        ...checks,
        screen,
      });
      if (!this.#isOpen) return { held: false, nextReportMs: 0 };
      const admission = switchboard.admit(this.#stream, report, reply, this.#keepOpen);
      const { identity, bootId, certificateSha256 } = report;
      if (admission.held) this.#boot ??= { identity, bootId, certificateSha256 };
      return admission;
    } catch (error) {
      if (!(error instanceof RpcError) || error.retryAfterMs === undefined) throw error;
      if (error.code !== status.RESOURCE_EXHAUSTED) throw error;
      // A rate limit must not break the tunnels of a stream that is already held.
      if (this.#boot !== undefined) return { held: true, nextReportMs: error.retryAfterMs };
      // Nodes add up to 100% jitter to a retry delay.
      if (verified !== undefined) switchboard.postpone(verified, 2 * error.retryAfterMs);
      throw error;
    }
  }

  #answer({ held, nextReportMs }: Admission): void {
    const value = { held, nextReportIn: toDuration(nextReportMs) };
    this.#call.send({ message: { $case: 'accepted', value } });
    if (!held) this.#call.end();
  }
}

function keepOpenLimit(): RpcError {
  const message = 'discovery holds its maximum of streams from configured nodes (max_keep_open_streams)';
  return new RpcError(status.RESOURCE_EXHAUSTED, message, {
    reason: 'STREAMS_LIMIT',
    retryAfterMs: keepOpenRetryMs,
  });
}
