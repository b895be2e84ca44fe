// Detects connections that end before their first request, and names the cause. Connections that send nothing,
// such as TCP health checks, are ignored.

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../async/clock.ts';
import { unmapIp } from '../../net/addresses.ts';

export interface HandshakeFailure {
  readonly reason: 'HANDSHAKE_FAILED' | 'PROTOCOL_MISMATCH' | 'PROXY_HEADER';
  readonly peerIp: string;
  readonly message: string;
  /** The peer closed the connection without a TLS alert, as a client does that only fetches the certificates. */
  readonly abandoned: boolean;
}

interface Handshake {
  secured?: TLSSocket;
  error?: string;
}

const firstBytesTimeoutMs = 30_000;

export class HandshakeWatcher {
  readonly #clock: Clock;
  readonly #onFailure: (failure: HandshakeFailure) => void;
  /** Keyed by the TCP socket. */
  readonly #handshakes = new WeakMap<object, Handshake>();

  constructor(clock: Clock, onFailure: (failure: HandshakeFailure) => void) {
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  /** Inspects the first bytes of an unread socket, puts them back, and calls `accept`. */
  watch(socket: Socket, usesTls: boolean, accept: () => void): void {
    const peerIp = unmapIp(socket.remoteAddress ?? '');
    const timer = this.#clock.setTimer(firstBytesTimeoutMs, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.once('close', () => timer.cancel());
    socket.once('data', (bytes: Buffer) => {
      timer.cancel();
      // The socket stays paused, so that the TLS or HTTP/2 layer finds the bytes in its buffer.
      socket.pause().unshift(bytes);
      const mismatch = findMismatch(bytes.toString('latin1', 0, http2Preface.length), usesTls);
      if (mismatch !== undefined) this.#onFailure({ ...mismatch, peerIp, abandoned: false });
      else if (usesTls) this.#watchTls(socket, peerIp);
      accept();
    });
    socket.resume();
  }

  /** Records that the server has completed the TLS handshake. The peer may still reject the certificate. */
  secured(socket: TLSSocket): void {
    const handshake = this.#handshakeOf(socket);
    if (handshake === undefined) return;
    handshake.secured = socket;
    if (socket.alpnProtocol !== 'h2') handshake.error = 'the peer does not offer HTTP/2 (ALPN h2)';
  }

  /** Records a TLS error. Only OpenSSL's errors have a `reason`; the others mean that the peer hung up. */
  failed(socket: TLSSocket, error: Error): void {
    const handshake = this.#handshakeOf(socket);
    if (handshake !== undefined && 'reason' in error) handshake.error ??= String(error.reason);
  }

  #watchTls(socket: Socket, peerIp: string): void {
    const handshake: Handshake = {};
    this.#handshakes.set(socket, handshake);
    socket.once('close', () => {
      if ((handshake.secured?.bytesRead ?? 0) > 0) return;
      // The TLS socket may emit its error after the TCP socket has closed.
      setImmediate(() => {
        const { error } = handshake;
        const message = error === undefined ? abandonedMessage : `the TLS handshake failed: ${error}`;
        this.#onFailure({ reason: 'HANDSHAKE_FAILED', peerIp, message, abandoned: error === undefined });
      });
    });
  }

  /** Uses Node's private link to the TCP socket, because a failed TLS socket no longer has an address. */
  #handshakeOf(socket: TLSSocket): Handshake | undefined {
    const parent: unknown = Reflect.get(socket, '_parent');
    return parent instanceof Object ? this.#handshakes.get(parent) : undefined;
  }
}

const abandonedMessage =
  "the peer closed the connection during the TLS handshake; it probably rejects this service's certificate because its clock is wrong or it trusts another CA";

const http2Preface = 'PRI * HTTP/2.0';
const tlsHandshakeRecord = '\x16';
/** The signatures of versions 1 and 2 of the PROXY protocol. */
const proxySignatures = ['PROXY ', '\r\n\r\n\0\r\nQUIT\n'];

function findMismatch(
  start: string,
  usesTls: boolean,
): Pick<HandshakeFailure, 'reason' | 'message'> | undefined {
  if (proxySignatures.some((signature) => start.startsWith(signature))) {
    const message = 'the connection starts with a PROXY protocol header, which is not supported';
    return { reason: 'PROXY_HEADER', message };
  }
  const isTls = start.startsWith(tlsHandshakeRecord);
  const isHttp2 = http2Preface.startsWith(start);
  if (usesTls ? isTls : isHttp2) return undefined;
  const message = isTls
    ? 'the peer uses TLS, but tls.mode is insecure'
    : isHttp2
      ? 'the peer uses plaintext, but tls.mode is required'
      : 'the peer does not use gRPC';
  return { reason: 'PROTOCOL_MISMATCH', message };
}
