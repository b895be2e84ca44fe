// Registers the metrics of a cluster's database. They stay at zero with the embedded store.

import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { DatabaseHealth } from '../../state/store/database-health.ts';

export function registerDatabaseMetrics(metrics: Metrics, database: DatabaseHealth | undefined): void {
  metrics.gauge({
    name: 'database_unavailable',
    help: "1 if this member cannot read or write the cluster's database, otherwise 0.",
    read: () => Number(database?.outage !== undefined),
  });
  metrics.counter({
    name: 'database_outages_total',
    help: "Times that the cluster's database became unavailable to this member.",
    read: () => database?.outages ?? 0,
  });
}
