// A registry client built directly on node:http2 and node:tls, with one connection per report. It uses half the CPU of
// grpc-js, which matters because thousands of simulated nodes share discovery's cores.

import {
  type ClientHttp2Stream,
  connect as connectHttp2,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import { connect as connectPlain } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { Metadata, status } from '@grpc/grpc-js';
import { type ReportCredentials, reportRequest } from '../../../shared/agent/reports/registry-client.ts';
import type { Registry, Report } from '../../../shared/agent/reports/report.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { NodeRegistryServiceService } from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { fromServiceError, RpcError } from '../../../shared/grpc/errors.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';

/** Same as the mock node's report timeout. */
const timeoutMs = 5_000;

const { path, requestSerialize, responseDeserialize } = NodeRegistryServiceService.report;

export class Http2Registry {
  readonly #host: string;
  readonly #port: number;
  readonly #secureContext: SecureContext | undefined;
  readonly #clock: Clock;

  /**
   * @param address host:port of discovery's node listener
   * @param caPem discovery's CA certificate, or undefined without TLS
   * @param clock the nodes' clock
   */
  constructor(address: string, caPem: string | undefined, clock: Clock) {
    const { host, port } = parseHostPort(address);
    this.#host = host;
    this.#port = port;
    this.#secureContext = caPem === undefined ? undefined : createSecureContext({ ca: caPem });
    this.#clock = clock;
  }

  /** Returns a registry that sends reports with one boot's credentials. */
  forBoot(credentials: ReportCredentials): Registry {
    return { report: (report, signal) => this.#report(report, credentials, signal) };
  }

  #report(report: Report, credentials: ReportCredentials, signal: AbortSignal): Promise<number> {
    return new Promise((resolve, reject) => {
      let connected = false;
      const session = connectHttp2(`http://${this.#host}:${this.#port}`, {
        createConnection: () => this.#connect(),
      });
      const end = (settle: () => void) => {
        timer.cancel();
        signal.removeEventListener('abort', aborted);
        session.destroy();
        settle();
      };
      const fail = (code: status, message: string) =>
        end(() => reject(new RpcError(code, message, { neverConnected: !connected })));
      const aborted = () => end(() => reject(signal.reason));
      const timer = this.#clock.setTimer(timeoutMs, () =>
        fail(status.DEADLINE_EXCEEDED, 'the report timed out'),
      );
      signal.addEventListener('abort', aborted, { once: true });
      session.on('connect', () => {
        connected = true;
      });
      session.on('error', ({ message }) => fail(status.UNAVAILABLE, message));
      session.on('close', () => fail(status.UNAVAILABLE, 'the connection was closed'));
      const call = session.request({
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: path,
        [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
        [constants.HTTP2_HEADER_TE]: 'trailers',
        ...(credentials.token && { authorization: `Bearer ${credentials.token.reveal()}` }),
      });
      call.on('error', ({ message }) => fail(status.UNAVAILABLE, message));
      readResponse(call, (code, message, headers) => {
        if (code === status.OK) end(() => resolve(fromDuration(responseDeserialize(message).nextReportIn)));
        else end(() => reject(toRpcError(code, headers)));
      });
      call.end(framed(requestSerialize(reportRequest(report, credentials))));
    });
  }

  #connect() {
    const to = { host: this.#host, port: this.#port };
    if (this.#secureContext === undefined) return connectPlain(to);
    return connectTls({
      ...to,
      secureContext: this.#secureContext,
      ALPNProtocols: ['h2'],
      checkServerIdentity: () => undefined,
    });
  }
}

/** Calls `onStatus` when the gRPC status arrives, which may be in the response headers or in the trailers. */
function readResponse(
  call: ClientHttp2Stream,
  onStatus: (code: number, message: Buffer, headers: IncomingHttpHeaders) => void,
): void {
  const parts: Buffer[] = [];
  call.on('data', (part: Buffer) => parts.push(part));
  const onHeaders = (headers: IncomingHttpHeaders) => {
    if (headers['grpc-status'] === undefined) return;
    onStatus(Number(headers['grpc-status']), Buffer.concat(parts).subarray(prefixBytes), headers);
  };
  call.on('response', onHeaders);
  call.on('trailers', onHeaders);
}

/** Size of the gRPC message prefix: a compression flag and a 32-bit length. */
const prefixBytes = 5;

function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function toRpcError(code: number, headers: IncomingHttpHeaders): RpcError {
  const metadata = new Metadata();
  const details = headers['grpc-status-details-bin'];
  if (typeof details === 'string') metadata.set('grpc-status-details-bin', Buffer.from(details, 'base64'));
  const message = decodeURIComponent(String(headers['grpc-message'] ?? ''));
  return fromServiceError(Object.assign(new Error(message), { code, details: message, metadata }));
}
