// Discovery's Prometheus metrics.

import type { HandshakeFailure } from '../../shared/grpc/server/handshake-watcher.ts';
import { reportRefusalReasons } from '../../shared/refusals/reasons.ts';
import type { Metrics } from '../../shared/telemetry/metrics.ts';
import { type RefusalReason, type ReportType, reportTypes } from './model/announcement.ts';

/** The values that the gauges read on each scrape. */
export interface Readings {
  readonly liveCount: number;
  readonly configuredCount: number;
}

/** Returns the seconds until the service's certificate expires, or undefined if it has none. */
export type CertificateExpiry = () => number | undefined;

export interface DiscoveryMetrics {
  reportAccepted(type: ReportType): void;
  reportRefused(reason: RefusalReason | HandshakeFailure['reason']): void;
  /** Counts a node connection that was closed because of overload. */
  connectionShed(): void;
  cycleCompleted(): void;
  probeFailed(): void;
}

/** Registers the certificate expiry gauge. */
export function registerExpiryMetric(metrics: Metrics, certificate: CertificateExpiry): void {
  metrics.gauge({
    name: 'credential_expiry_seconds',
    help: 'Seconds until the certificate, named tls, expires. Negative after expiry; +Inf if there is none.',
    labels: { name: ['tls'] },
    read: (set) => set({ name: 'tls' }, certificate() ?? Number.POSITIVE_INFINITY),
  });
}

/** Registers the metrics for reports, cycles, probes and watches, starting at zero. */
export function discoveryMetrics(
  metrics: Metrics,
  readings: Readings,
  events: { readonly watchers: number },
): DiscoveryMetrics {
  const reports = metrics.counter({
    name: 'reports_total',
    help: 'Accepted reports, by type. A check-in has the type PROVISIONED.',
    labels: { type: reportTypes },
  });
  const refused = metrics.counter({
    name: 'reports_refused_total',
    help: 'Refused reports and failed handshakes, by reason. OVERLOADED counts connections that were closed without being served.',
    labels: { reason: reportRefusalReasons },
  });
  const cycles = metrics.counter({
    name: 'cycles_total',
    help: 'Completed discovery cycles, including on-demand ones.',
  });
  const probeErrors = metrics.counter({
    name: 'probe_errors_total',
    help: 'Probes of static targets that found no agent.',
  });
  metrics.gauge({ name: 'watchers', help: 'Open WatchNodes streams.', read: () => events.watchers });
  metrics.gauge({
    name: 'nodes',
    help: 'Nodes that hold a lease, by state: PROVISIONING or CONFIGURED.',
    labels: { state: ['PROVISIONING', 'CONFIGURED'] },
    read: (set) => {
      set({ state: 'PROVISIONING' }, readings.liveCount);
      set({ state: 'CONFIGURED' }, readings.configuredCount);
    },
  });
  return {
    reportAccepted: (type) => reports.inc({ type }),
    reportRefused: (reason) => refused.inc({ reason }),
    connectionShed: () => refused.inc({ reason: 'OVERLOADED' }),
    cycleCompleted: () => cycles.inc(),
    probeFailed: () => probeErrors.inc(),
  };
}
