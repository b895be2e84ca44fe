// Verifies the peers of open TLS connections again when a certificate in their chain expires or the trusted CAs
// change. OpenSSL verifies a peer only once, during the handshake.

import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import type { Clock, Timer } from '../async/clock.ts';
import { certificatePaths, containsAuthority, expiryOf, parseCertificates } from './certificate-chain.ts';
import { presentedChain } from './handshake.ts';

export interface PeerMonitorOptions {
  readonly clock: Clock;
  /** Returns the CAs that are trusted now. */
  readonly caPem: () => string;
  /** Called once for a connection whose peer is no longer trusted. */
  readonly onDistrusted: (socket: TLSSocket, why: string) => void;
}

interface Peer {
  readonly chain: readonly Buffer[];
  /** The CAs with which the peer was last verified. */
  caPem: string;
  /** The next time at which a certificate in the chain expires, in Unix milliseconds. */
  nextExpiry: number;
}

/** Polling follows a jump of the wall clock, which a timer for each expiry would miss. */
const pollIntervalMs = 1_000;

export class PeerMonitor {
  readonly #options: PeerMonitorOptions;
  readonly #peers = new Map<TLSSocket, Peer>();
  #timer: Timer | undefined;

  constructor(options: PeerMonitorOptions) {
    this.#options = options;
  }

  /**
   * Monitors a verified connection until it closes.
   *
   * @param caPem the CAs that the handshake used, which may have been replaced since
   */
  add(socket: TLSSocket, caPem: string): void {
    const chain = presentedChain(socket);
    const now = this.#options.clock.now();
    const expiries = chain.map((der) => expiryOf([new X509Certificate(der)])).filter((time) => time >= now);
    const peer = { chain, caPem, nextExpiry: Math.min(...expiries) };
    this.#peers.set(socket, peer);
    socket.once('close', () => this.#remove(socket));
    this.#schedulePoll();
    this.#check(socket, peer);
  }

  /** Checks every connection now, instead of within a second. */
  checkAll(): void {
    for (const [socket, peer] of this.#peers) this.#check(socket, peer);
  }

  #check(socket: TLSSocket, peer: Peer): void {
    const now = this.#options.clock.now();
    const caPem = this.#options.caPem();
    if (caPem === peer.caPem && now <= peer.nextExpiry) return;
    const expiry = trustedUntil(peer.chain, caPem);
    if (expiry !== undefined && now <= expiry) {
      peer.caPem = caPem;
      peer.nextExpiry = expiry;
      return;
    }
    this.#remove(socket);
    this.#options.onDistrusted(
      socket,
      expiry === undefined
        ? 'the CA that issued the certificate is no longer trusted'
        : `the certificate or its issuer expired at ${new Date(expiry).toISOString()}`,
    );
  }

  #remove(socket: TLSSocket): void {
    this.#peers.delete(socket);
    if (this.#peers.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedulePoll(): void {
    if (this.#timer !== undefined || this.#peers.size === 0) return;
    this.#timer = this.#options.clock.setTimer(pollIntervalMs, () => {
      this.#timer = undefined;
      this.checkAll();
      this.#schedulePoll();
    });
  }
}

/** Returns the first expiry between the leaf and a trusted CA, or undefined if the chain leads to none. */
function trustedUntil(chain: readonly Buffer[], caPem: string): number | undefined {
  const [leaf, ...others] = chain.map((der) => new X509Certificate(der));
  if (leaf === undefined) return undefined;
  const trusted = parseCertificates(caPem);
  // A renewed or cross-signed CA gives several paths. The one that lasts longest counts.
  const expiries = certificatePaths(leaf, [...trusted, ...others]).flatMap((path) => {
    const anchor = path.findIndex((certificate) => containsAuthority([certificate], trusted));
    return anchor === -1 ? [] : expiryOf(path.slice(0, anchor + 1));
  });
  return expiries.length === 0 ? undefined : Math.max(...expiries);
}
