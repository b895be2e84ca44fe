// The report pipeline. In order: the per-source rate limit, the sequence and node limit checks, the global rate
// limit, address resolution, and the registry.

import { callHomePort } from '../../../shared/model/route.ts';
import { formatHostPort } from '../../../shared/net/addresses.ts';
import { type Cidr, type Lookup, resolveDialable } from '../../../shared/net/dial-policy.ts';
import { callHomeAddress } from '../call-home/address.ts';
import type { Outcome, Refused, Reply, Report } from '../model/announcement.ts';
import type { Registry } from '../registry/registry.ts';
import type { CapacityEstimator } from './capacity-estimator.ts';
import type { CheckInPacer } from './check-in-pacer.ts';
import type { RepeatBackoff } from './repeat-backoff.ts';
import { type ReportRateLimiter, replyOf } from './report-rate-limiter.ts';
import { originOf, type SourceRateLimiter } from './source-rates.ts';

export interface IntakeOptions {
  readonly registry: Registry;
  readonly rateLimiter: ReportRateLimiter;
  readonly checkIns: CheckInPacer;
  readonly repeats: RepeatBackoff;
  readonly estimator: Pick<CapacityEstimator, 'recordReport'>;
  readonly sourceLimiter: SourceRateLimiter;
  readonly trustAdvertisedHost: boolean;
  readonly nodeNetworks: readonly Cidr[];
  readonly lookup: Lookup;
}

export class Intake {
  readonly #options: IntakeOptions;

  constructor(options: IntakeOptions) {
    this.#options = options;
  }

  /** The current interval between a node's reports. */
  get reportIntervalMs(): number {
    return this.#options.rateLimiter.defaultReply(this.#options.registry.reporting).nextReportMs;
  }

  /** Applies the per-source rate limit. Call it before doing any other work on a request. */
  checkSourceRate(peerIp: string): Refused | undefined {
    const retryAfterMs = this.#options.sourceLimiter.admit(originOf(peerIp));
    if (retryAfterMs === undefined) {
      // Reports that later fail verification count too, because they cost as much CPU time.
      this.#options.estimator.recordReport();
      return undefined;
    }
    const message = `${peerIp} exceeded the report rate limit per source (max_reports_per_source)`;
    return { kind: 'REFUSED', reason: 'SOURCE_RATE_LIMITED', message, retryAfterMs };
  }

  /** Returns true if the node is dialled at the host that it advertises, instead of its source address. */
  usesAdvertisedHost({ host }: Report): boolean {
    return this.#options.trustAdvertisedHost && host !== '';
  }

  /** Processes a verified and validated report. */
  async submit(report: Report, peerIp: string): Promise<Outcome> {
    const { registry, rateLimiter } = this.#options;
    const origin = originOf(peerIp);
    const defaultReply = rateLimiter.defaultReply(registry.reporting);
    const precheck = registry.precheck({ reply: defaultReply, ...report, origin });
    if (precheck.kind !== 'NEW') return precheck;
    // Configured nodes repeat PROVISIONED. The repeats must not use up the rate limit for new nodes.
    const retryAfterMs = report.type === 'PROVISIONED' ? undefined : rateLimiter.admit(precheck.urgent);
    if (retryAfterMs !== undefined) {
      const message = 'the report rate limit of discovery was exceeded (max_reports_per_second)';
      const maxDelayMs = precheck.maxRetryDelayMs ?? Number.POSITIVE_INFINITY;
      return {
        kind: 'REFUSED',
        reason: 'RATE_LIMITED',
        message,
        retryAfterMs: Math.min(retryAfterMs, maxDelayMs),
      };
    }
    const { nodeNetworks, lookup } = this.#options;
    const host = this.usesAdvertisedHost(report) ? report.host : peerIp;
    const target =
      report.port === callHomePort
        ? callHomeAddress(report, peerIp, registry.leaseOf(report.identity), nodeNetworks)
        : await resolveDialable(formatHostPort(host, report.port), nodeNetworks, lookup);
    if (!target.ok) {
      const refused = { kind: 'REFUSED', reason: 'ADDRESS_REFUSED', message: target.message } as const;
      return target.kind === 'UNRESOLVED' ? { ...refused, retryAfterMs: defaultReply.nextReportMs } : refused;
    }
    const latestAddress =
      report.port === callHomePort ? formatHostPort(peerIp, callHomePort) : target.address;
    return registry.submit({
      source: 'REPORTED',
      ...report,
      address: target.address,
      latestAddress: latestAddress === target.address ? undefined : latestAddress,
      origin,
      // A node that is shutting down needs no slot for a next report.
      reply: report.type === 'SHUTDOWN' ? defaultReply : this.#reserveNext(report, target.address),
    });
  }

  #reserveNext(report: Report, address: string): Reply {
    const { registry, rateLimiter, checkIns, repeats } = this.#options;
    if (report.checkIn?.routine) return checkIns.reply(registry.checkingIn);
    const backoffMs = repeats.intervalMs(report, address, registry.leaseOf(report.identity));
    // A repeat needs no slot, because the first replies have already spread a large fleet.
    const reply =
      backoffMs > this.reportIntervalMs ? replyOf(backoffMs) : rateLimiter.reply(registry.reporting);
    if (!report.isResent) return reply;
    // A node that restores its stream keeps the interval that another process gave it.
    return { ...reply, expectedInMs: Math.max(reply.nextReportMs, repeats.maxIntervalMs) };
  }
}
