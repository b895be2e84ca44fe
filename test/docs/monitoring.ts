// Renders the manual's tables of alerts and metrics.

import { Metrics } from '../../shared/telemetry/metrics.ts';
import { alertRules } from '../support/queries/shipped.ts';
import { markdownTable, type Regions } from './markdown.ts';
import { callsOf, propertiesOf, type SourceFile, sourceFiles, stringOf } from './syntax.ts';

export interface MetricRow {
  readonly name: string;
  readonly labels: readonly string[];
  readonly type: string;
  readonly help: string;
}

export async function monitoringRegions(): Promise<Regions> {
  const tables = [
    metricsTable('Provisioner', metricRows('provisioner', sourceFiles('services/provisioner'))),
    metricsTable('Discovery', metricRows('discovery', sourceFiles('services/discovery'))),
    metricsTable('Both services', await commonMetricRows()),
  ];
  return {
    alerts: ['critical', 'warning', 'info'].map(alertsTable).join('\n\n'),
    metrics: tables.join('\n\n'),
  };
}

/**
 * Returns the metrics that the files register. They are read from the source, because a service has all its metrics only while it runs.
 *
 * @throws Error if a metric's name, help text or label names are computed
 */
export function metricRows(service: string, files: readonly SourceFile[]): MetricRow[] {
  return callsOf(['counter', 'gauge', 'histogram'], files).map(({ path, callee, args }) => {
    const options = propertiesOf(args[0]);
    const name = stringOf(options.get('name'));
    const help = stringOf(options.get('help'));
    const labels = [...propertiesOf(options.get('labels')).keys()];
    if (name === undefined || help === undefined || (options.has('labels') && labels.length === 0))
      throw new Error(`a ${callee} in ${path} needs literals for its name, help and label names`);
    return { name: `slipway_${service}_${name}`, labels, type: callee, help };
  });
}

async function commonMetricRows(): Promise<MetricRow[]> {
  const { registry } = new Metrics({ site: '', service: '', processMetrics: false });
  return (await registry.getMetricsAsJSON()).map(({ name, type, help, values }) => ({
    name,
    labels: Object.keys(values[0]?.labels ?? {}).filter((label) => label !== 'site'),
    type: String(type),
    help,
  }));
}

function metricsTable(title: string, metrics: readonly MetricRow[]): string {
  const rows = metrics
    .toSorted((one, other) => (one.name < other.name ? -1 : 1))
    .map(({ name, labels, type, help }) => {
      const series = labels.length === 0 ? name : `${name}{${labels.join(',')}}`;
      return [`\`${series}\``, type, help];
    });
  return markdownTable([[title, 'Type', 'Meaning'], ...rows]);
}

function alertsTable(severity: string): string {
  const rows = alertRules()
    .filter(({ labels }) => labels.severity === severity)
    .map(({ alert, expr, for: duration, annotations }) => [
      `\`${alert}\``,
      withPlaceholders(annotations.summary),
      duration === undefined ? `\`${expr}\`` : `\`${expr}\` for ${duration}`,
    ]);
  return markdownTable([[`Severity \`${severity}\``, 'Summary', 'Condition'], ...rows]);
}

/** Replaces Prometheus's templates with words in capitals. */
function withPlaceholders(summary: string): string {
  return summary
    .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, label: string) => label.toUpperCase())
    .replaceAll(/\{\{ \$value \| humanize(\w+) \}\}/g, (_, unit: string) => unit.toUpperCase())
    .replaceAll('{{ $value }}', 'N');
}
