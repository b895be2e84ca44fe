// Loads the Prometheus and Grafana files in deploy/ and lists their queries.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import * as z from 'zod';
import { projectRoot } from '../../../cli/files/project-root.ts';

export interface ShippedQuery {
  /** The alert or panel that contains the query, for failure messages. */
  readonly where: string;
  /** The query with Grafana variables substituted. */
  readonly expr: string;
  /** The result labels that the annotations or the legend refer to. */
  readonly named: readonly string[];
}

const ruleSchema = z.strictObject({
  alert: z.string(),
  expr: z.string(),
  for: z.string().optional(),
  labels: z.strictObject({ severity: z.enum(['critical', 'warning', 'info']) }),
  annotations: z.strictObject({ summary: z.string(), description: z.string(), manual: z.string() }),
});

type AlertRule = z.output<typeof ruleSchema>;

const prometheusSchema = z.object({
  rule_files: z.array(z.string()),
  scrape_configs: z.array(
    z.object({
      job_name: z.string(),
      static_configs: z.array(z.object({ targets: z.array(z.string()) })),
    }),
  ),
});

/** The data source is a variable, so that users can select it when they import the dashboard. */
const datasourceSchema = z.strictObject({
  type: z.literal('prometheus'),
  uid: z.string().regex(/^\$\{datasource\}$/),
});

const panelSchema = z.object({
  id: z.number(),
  type: z.string(),
  title: z.string(),
  gridPos: z.object({ x: z.number(), y: z.number(), w: z.number(), h: z.number() }),
  datasource: datasourceSchema.optional(),
  targets: z
    .array(z.object({ datasource: datasourceSchema, expr: z.string(), legendFormat: z.string() }))
    .default([]),
});

type Panel = z.output<typeof panelSchema>;

const variableSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('datasource'), name: z.literal('datasource'), query: z.literal('prometheus') }),
  z.object({ type: z.literal('query'), name: z.string(), datasource: datasourceSchema }),
]);

const dashboardSchema = z.object({
  uid: z.string(),
  title: z.string(),
  // Grafana migrates older schema versions, with unpredictable results.
  schemaVersion: z.number().min(36),
  templating: z.object({ list: z.tuple([variableSchema], variableSchema) }),
  panels: z.array(panelSchema),
});

/** The alerts of deploy/prometheus. */
export function alertRules(): AlertRule[] {
  const file = z.object({ groups: z.array(z.object({ name: z.string(), rules: z.array(ruleSchema) })) });
  return file.parse(parse(read('deploy/prometheus/alerts.yml'))).groups.flatMap(({ rules }) => rules);
}

export function prometheusConfig(): z.output<typeof prometheusSchema> {
  return prometheusSchema.parse(parse(read('deploy/prometheus/prometheus.yml')));
}

export function dashboardPanels(): Panel[] {
  return dashboardSchema.parse(JSON.parse(read('deploy/grafana/dashboards/slipway.json'))).panels;
}

/** Returns the queries of all alerts and dashboard panels. */
export function shippedQueries(): ShippedQuery[] {
  const alerts = alertRules().map(({ alert, expr, annotations }) => ({
    where: `alert ${alert}`,
    expr,
    named: namesIn(annotations.summary + annotations.description, /\$labels\.(\w+)/g),
  }));
  const panels = dashboardPanels().flatMap(({ title, targets }) =>
    targets.map(({ expr, legendFormat }) => ({
      where: `panel ${title}`,
      expr: withVariables(expr),
      named: namesIn(legendFormat, /\{\{(\w+)\}\}/g),
    })),
  );
  return [...alerts, ...panels];
}

/** Substitutes the variables as Grafana does. */
export function withVariables(expr: string, site = '.*'): string {
  return expr.replaceAll('$__rate_interval', '10m').replaceAll('$__range', '1h').replaceAll('$site', site);
}

/** @param path relative to the project */
export function read(path: string): string {
  return readFileSync(join(projectRoot(), path), 'utf8');
}

function namesIn(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, name = '']) => name);
}
