// Fetches the CA statements from discovery when the node cannot verify a service. The connection is unverified, so the
// request is empty, and only the statements' signatures are trusted.

import { status } from '@grpc/grpc-js';
import { backoffMs } from '../../async/backoff.ts';
import type { Clock } from '../../async/clock.ts';
import type { Random } from '../../async/random.ts';
import { messageOf } from '../../errors.ts';
import { CaStatementServiceClient } from '../../gen/slipway/discovery/v1/ca_statements.ts';
import { callUnary } from '../../grpc/client/call.ts';
import { discoveryChannelOptions } from '../../grpc/client/channel.ts';
import { unverifiedCredentials } from '../../grpc/client/service-credentials.ts';
import { RpcError } from '../../grpc/errors.ts';
import type { Authenticator } from '../../grpc/server/access.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { maxStatementsBytes, parseStatements } from '../../trust/ca-statement.ts';
import { connectThrough, type HttpProxy } from '../call-home/connect-proxy.ts';
import type { SiteCa } from './site-ca.ts';

export interface CaRecoveryOptions {
  readonly ca: Pick<SiteCa, 'apply'>;
  /** Returns the host:port of each discovery service's node listener. */
  readonly addresses: () => readonly string[];
  readonly proxy?: HttpProxy | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Pick<Logger, 'debug' | 'warn'>;
}

/** A node's request for the CA statements. @limit discovery The node retries. */
const timeoutMs = 10_000;
const backoff = { initialMs: 1_000, maxMs: 60_000 };
/** Leaves room for the field's tag and length. */
const maxReplyBytes = maxStatementsBytes + 16;

export class CaRecovery {
  readonly #options: CaRecoveryOptions;
  readonly #closed = new AbortController();
  /** The attempts since a statement was last accepted. */
  #attempts = 0;
  /** Monotonic milliseconds; infinite during an attempt. */
  #notBefore = Number.NEGATIVE_INFINITY;

  constructor(options: CaRecoveryOptions) {
    this.#options = options;
  }

  /** Fetches the statements if the node rejected discovery's certificate. Never rejects. */
  async reportFailed({ code, message }: RpcError): Promise<void> {
    // grpc-js keeps only the message of a handshake error. Other failures, such as overload, must add no load.
    if (code === status.UNAVAILABLE && /certificate/.test(message)) await this.#attempt();
  }

  /** Also fetches when a caller is rejected, because a node with an open stream does not verify discovery again. */
  observe(authenticator: Authenticator): Authenticator {
    return {
      rolesOf: (context) => {
        if (context?.sslPeerCertificate === undefined) void this.#attempt();
        return authenticator.rolesOf(context);
      },
    };
  }

  close(): void {
    this.#closed.abort(new RpcError(status.CANCELLED, 'the node is stopping'));
  }

  async #attempt(): Promise<void> {
    const { addresses, clock, random } = this.#options;
    if (clock.monotonic() < this.#notBefore) return;
    this.#notBefore = Number.POSITIVE_INFINITY;
    await Promise.all(addresses().map((address) => this.#fetch(address)));
    this.#notBefore = clock.monotonic() + backoffMs(++this.#attempts, backoff, random);
  }

  async #fetch(address: string): Promise<void> {
    const { ca, proxy, clock, log } = this.#options;
    const client = new CaStatementServiceClient(
      proxy?.address ?? address,
      unverifiedCredentials(clock, proxy && ((socket) => connectThrough(socket, proxy, address, clock))),
      { ...discoveryChannelOptions(address), 'grpc.max_receive_message_length': maxReplyBytes },
    );
    try {
      const options = { timeoutMs, signal: this.#closed.signal };
      const { statementsJson } = await callUnary(client.getCaStatements.bind(client), {}, options);
      if (ca.apply(parseStatements(statementsJson))) this.#attempts = 0;
    } catch (error) {
      // A failed call must not distract from the certificate error.
      log[error instanceof RpcError ? 'debug' : 'warn'](
        { event: 'ca_recovery_failed', discovery: address, why: messageOf(error) },
        "cannot update the site's CAs from discovery",
      );
    } finally {
      client.close();
    }
  }
}
