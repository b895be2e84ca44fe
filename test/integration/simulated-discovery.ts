// Runs discovery's real accept queue, capacity estimator and rate limiter on a simulated CPU. Each accepted
// connection costs the same time, even if its node has already timed out.

import { EventEmitter } from 'node:events';
import { status } from '@grpc/grpc-js';
import { type Expiring, Expiry, unscheduled } from '../../services/discovery/registry/expiry.ts';
import { CapacityEstimator } from '../../services/discovery/reports/capacity-estimator.ts';
import { ReportRateLimiter } from '../../services/discovery/reports/report-rate-limiter.ts';
import type { Registry } from '../../shared/agent/reports/report.ts';
import type { Clock } from '../../shared/async/clock.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { AcceptQueue } from '../../shared/grpc/server/accept-queue.ts';

/** CPU time for a new TLS connection and its report. */
const costMs = 3;

/** The report timeout that nodes use. */
const timeoutMs = 5_000;

class Connection extends EventEmitter {
  open = true;

  destroy(): void {
    if (!this.open) return;
    this.open = false;
    this.emit('close');
  }
}

interface Lease extends Expiring {
  readonly node: number;
}

/** Counts for one second. */
export interface Second {
  attempted: number;
  accepted: number;
  closed: number;
}

export class SimulatedDiscovery {
  readonly seconds: Second[] = [];
  expired = 0;
  readonly #clock: Clock;
  #up = true;
  #generation = 0;
  #leases = new Map<number, Lease>();
  #expiry: Expiry<Lease>;
  #estimator: CapacityEstimator;
  #rateLimiter: ReportRateLimiter;
  #acceptQueue: AcceptQueue<Connection>;
  #busyUntil = 0;
  #busyMs = 0;
  readonly #answers = new WeakMap<Connection, () => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#estimator = new CapacityEstimator(() => this.#takeBusyMs());
    this.#expiry = new Expiry(clock);
    this.#rateLimiter = this.#createRateLimiter();
    this.#acceptQueue = this.#createAcceptQueue();
    this.#tick();
  }

  get known(): number {
    return this.#leases.size;
  }

  kill(): void {
    this.#up = false;
    this.#generation++;
    this.#leases.clear();
    this.#expiry = new Expiry(this.#clock);
    this.#acceptQueue.close();
  }

  /** Starts again with no leases. */
  restart(): void {
    this.#up = true;
    this.#estimator = new CapacityEstimator(() => this.#takeBusyMs());
    this.#expiry = new Expiry(this.#clock);
    this.#rateLimiter = this.#createRateLimiter();
    this.#acceptQueue = this.#createAcceptQueue();
    this.#busyUntil = 0;
  }

  /** Returns the registry client for one node. */
  registryFor(node: number): Registry {
    return {
      report: () =>
        new Promise((resolve, reject) => {
          this.#second.attempted++;
          const fail = (code: status, retryAfterMs?: number) =>
            reject(new RpcError(code, 'no', { neverConnected: true, retryAfterMs }));
          if (!this.#up) {
            fail(status.UNAVAILABLE);
            return;
          }
          const connection = new Connection();
          const timer = this.#clock.setTimer(timeoutMs, () => {
            connection.destroy();
            fail(status.DEADLINE_EXCEEDED);
          });
          connection.once('close', () => {
            timer.cancel();
            fail(status.UNAVAILABLE);
          });
          this.#answers.set(connection, () => {
            const answer = this.#answer(node);
            if (typeof answer === 'number') resolve(answer);
            else fail(status.RESOURCE_EXHAUSTED, answer.retryAfterMs);
            connection.destroy();
          });
          this.#acceptQueue.enter(connection);
        }),
    };
  }

  #answer(node: number): number | { readonly retryAfterMs: number } {
    this.#estimator.recordReport();
    let lease = this.#leases.get(node);
    const defaultReply = this.#rateLimiter.defaultReply(this.#leases.size);
    const endsSoon = lease !== undefined && this.#expiry.remaining(lease) < defaultReply.leaseMs / 3;
    const retryAfterMs = this.#rateLimiter.admit(endsSoon);
    if (retryAfterMs !== undefined) return { retryAfterMs };
    const { nextReportMs, leaseMs } = this.#rateLimiter.reply(this.#leases.size);
    this.#second.accepted++;
    lease ??= { node, expiresAt: 0, bucket: unscheduled };
    this.#leases.set(node, lease);
    this.#expiry.schedule(lease, leaseMs);
    return nextReportMs;
  }

  #serve(connection: Connection): void {
    const now = this.#clock.monotonic();
    this.#busyUntil = Math.max(this.#busyUntil, now) + costMs;
    const generation = this.#generation;
    this.#clock.setTimer(this.#busyUntil - now, () => {
      if (generation !== this.#generation) return;
      this.#busyMs += costMs;
      if (connection.open) this.#answers.get(connection)?.();
    });
  }

  #takeBusyMs(): number {
    const busyMs = this.#busyMs;
    this.#busyMs = 0;
    return busyMs;
  }

  #tick(): void {
    this.seconds.push({ attempted: 0, accepted: 0, closed: 0 });
    this.#estimator.tick();
    this.#expiry.tick(({ node }) => {
      this.#leases.delete(node);
      this.expired++;
    }, this.#estimator.overloaded);
    this.#clock.setTimer(1000, () => this.#tick());
  }

  get #second(): Second {
    return this.seconds.at(-1) ?? { attempted: 0, accepted: 0, closed: 0 };
  }

  #createRateLimiter(): ReportRateLimiter {
    return new ReportRateLimiter(
      this.#clock,
      { reportIntervalMs: 10_000, maxReportsPerSecond: 500 },
      this.#estimator,
    );
  }

  #createAcceptQueue(): AcceptQueue<Connection> {
    return new AcceptQueue<Connection>(
      {
        clock: this.#clock,
        concurrency: { min: 48, max: 256 },
        sourceOf: () => '',
        onShed: () => {
          this.#second.closed++;
          this.#estimator.recordShed();
        },
      },
      (connection) => this.#serve(connection),
    );
  }
}
