// The way of a report: the rate of its source, then what is known of its boot and whether there is room for it,
// then pace, then its address, which may have to be resolved, and last the registry.

import { formatHostPort } from '../../../shared/net/addresses.js';
import { type Cidr, type Lookup, resolveDialable } from '../../../shared/net/dial-policy.js';
import type { Outcome, Refused, Report } from '../model/announcement.js';
import type { Registry } from '../registry/registry.js';
import type { CapacityEstimator } from './capacity-estimator.js';
import type { ReportRateLimiter } from './report-rate-limiter.js';
import { originOf, type SourceRateLimiter } from './source-rates.js';

export interface IntakeOptions {
  readonly registry: Registry;
  readonly rateLimiter: ReportRateLimiter;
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

  /**
   * To be asked before anything is done with what a peer sent.
   *
   * @param peerIp IP address that it came from
   */
  checkSourceRate(peerIp: string): Refused | undefined {
    const retryAfterMs = this.#options.sourceLimiter.admit(originOf(peerIp));
    if (retryAfterMs === undefined) {
      // Also those that are not believed: they take as much time.
      this.#options.estimator.recordReport();
      return undefined;
    }
    const message = `too many reports come from ${peerIp} (max_reports_per_source)`;
    return { kind: 'REFUSED', reason: 'SOURCE_RATE_LIMITED', message, retryAfterMs };
  }

  /** Takes a report whose form was checked. */
  async submit(report: Report, peerIp: string): Promise<Outcome> {
    const { registry, rateLimiter } = this.#options;
    const origin = originOf(peerIp);
    const defaultReply = rateLimiter.defaultReply(registry.reporting);
    const precheck = registry.precheck({ reply: defaultReply, ...report, origin });
    if (precheck.kind !== 'NEW') return precheck;
    // Configured nodes repeat themselves for a while: they are not to keep new ones out.
    const retryAfterMs = report.type === 'PROVISIONED' ? undefined : rateLimiter.admit(precheck.urgent);
    if (retryAfterMs !== undefined) {
      const message = 'more nodes report at once than discovery takes (max_reports_per_second)';
      const longestMs = precheck.longestWaitMs ?? Number.POSITIVE_INFINITY;
      return {
        kind: 'REFUSED',
        reason: 'RATE_LIMITED',
        message,
        retryAfterMs: Math.min(retryAfterMs, longestMs),
      };
    }
    const { trustAdvertisedHost, nodeNetworks, lookup } = this.#options;
    const host = trustAdvertisedHost && report.host !== '' ? report.host : peerIp;
    const target = await resolveDialable(formatHostPort(host, report.port), nodeNetworks, lookup);
    if (!target.ok) {
      const refused = { kind: 'REFUSED', reason: 'ADDRESS_REFUSED', message: target.message } as const;
      return target.kind === 'UNRESOLVED' ? { ...refused, retryAfterMs: defaultReply.nextReportMs } : refused;
    }
    return registry.submit({
      source: 'REPORTED',
      ...report,
      address: target.address,
      origin,
      // A node that stops does not come again.
      reply: report.type === 'SHUTDOWN' ? defaultReply : rateLimiter.reply(registry.reporting),
    });
  }
}
