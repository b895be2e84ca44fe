// Sends reports to the first discovery service that accepts them.

import { status } from '@grpc/grpc-js';
import type { Registry, Report } from '../../shared/agent/reports/report.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { type LastReport, reportFailure } from './control/status.ts';

export interface Endpoint {
  readonly address: string;
  readonly registry: Registry;
}

export class FailoverRegistry implements Registry {
  readonly #endpoints: readonly Endpoint[];
  readonly #onAttempt: (attempt: LastReport) => void;
  /** The endpoint that answered last. A node stays with it, because that is where its lease is. */
  #preferred = 0;

  constructor(endpoints: readonly Endpoint[], onAttempt: (attempt: LastReport) => void) {
    this.#endpoints = endpoints;
    this.#onAttempt = onAttempt;
  }

  /** Tries each endpoint at most once. Throws the last error if none accepts the report. */
  async report(report: Report, signal: AbortSignal): Promise<number> {
    const entries = [...this.#endpoints.entries()];
    const order = [...entries.slice(this.#preferred), ...entries.slice(0, this.#preferred)];
    let lastError: unknown;
    for (const [index, { address, registry }] of order) {
      const attempt = { discovery: address, type: report.type, time: new Date().toISOString() };
      try {
        const intervalMs = await registry.report(report, signal);
        this.#preferred = index;
        this.#onAttempt(attempt);
        return intervalMs;
      } catch (error) {
        signal.throwIfAborted();
        this.#onAttempt({ ...attempt, ...reportFailure(error) });
        if (isFlowControl(error)) {
          this.#preferred = index;
          throw error;
        }
        lastError = error;
      }
    }
    throw lastError;
  }
}

/** These errors come from a working discovery service, and the reporter handles them. */
function isFlowControl(error: unknown): boolean {
  return (
    error instanceof RpcError &&
    (error.code === status.RESOURCE_EXHAUSTED || error.reason.startsWith('SEQUENCE_'))
  );
}
