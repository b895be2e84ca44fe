// Checks the manual against the code: settings, defaults, flags, metrics, codes, generated tables and links.

import { readFileSync } from 'node:fs';
import type { MetricObjectWithValues, MetricValue } from 'prom-client';
import { describe, expect, test } from 'vitest';
import type { z } from 'zod';
import { agentSchema } from '../../services/agent/config.js';
import { callHomeMetrics } from '../../services/discovery/call-home/metrics.js';
import { discoverySchema } from '../../services/discovery/config.js';
import { discoveryMetrics, registerExpiryMetric } from '../../services/discovery/metrics.js';
import { usage } from '../../services/mock-node/flags.js';
import { provisionerSchema } from '../../services/provisioner/config.js';
import { durationMs } from '../../shared/config/durations.js';
import { settingsOf } from '../../shared/config/schema.js';
import { WaitCause } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { Metrics } from '../../shared/telemetry/metrics.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { generatedPages } from '../docs/generated.js';
import { previousRelease } from '../support/previous-release.js';
import { Receiver } from '../support/webhooks/receiver.js';
import { allPages, Page, quoted } from './manual-support.js';
import { Site } from './provisioner-support.js';

const configuration = new Page('docs/reference/configuration.md');
const outcomes = new Page('docs/reference/findings.md');

const tls = { mode: 'insecure' };
const services = [
  {
    name: 'discovery',
    schema: discoverySchema,
    given: { tls },
    rows: ['Both services', 'Discovery'].flatMap((heading) => configuration.rowsUnder(heading)),
  },
  {
    name: 'the provisioner',
    schema: provisionerSchema,
    given: { tls, discovery: 'd:1', helper: 'true' },
    rows: ['Both services', 'Provisioner'].flatMap((heading) => configuration.rowsUnder(heading)),
  },
  {
    name: 'the agent',
    schema: agentSchema,
    given: { discovery: 'd:1' },
    rows: new Page('docs/reference/agent.md').rowsUnder('Settings'),
  },
] as const;

/** Settings that the test has to set, or whose default depends on the machine. */
const uncheckedDefaults = ['helper_concurrency', 'tls.mode', 'discovery', 'helper'];

describe.each(services)('the settings table of $name', ({ schema, given, rows }) => {
  const paths = settingsOf(schema).map(({ path }) => path);
  const documented = rows.map(([setting = '', cell = '']) => [quoted(setting).join(), cell] as const);

  test('lists exactly the existing settings', () => {
    expect(documented.map(([path]) => path).toSorted()).toEqual(paths.toSorted());
  });

  test('shows the actual defaults', () => {
    const defaults = schema.parse(given);
    const checked = documented.filter(([path]) => !uncheckedDefaults.includes(path));
    expect(checked.map(([path, cell]) => [path, parseDefault(cell, valueAt(defaults, path))])).toEqual(
      checked.map(([path]) => [path, valueAt(defaults, path)]),
    );
  });
});

test('the mock node reference lists exactly the existing flags', () => {
  const names = (text: string) => new Set(text.match(/--[a-z-]+/g));
  const documented = new Page('development/mock-node.md').namesUnder('Flags');
  expect(names(documented.join('\n'))).toEqual(names(usage));
});

test('the metrics reference lists every metric with its labels', async () => {
  const all = [...(await provisionerMetrics()), ...(await discoveryServiceMetrics())];
  const documented = new Page('docs/reference/metrics-and-alerts.md').namesUnder('Metrics');
  expect(new Set(documented)).toEqual(new Set(all.map(nameWithLabels)));
});

describe('the outcomes and errors reference', () => {
  test('lists every outcome, failure reason and host state', async () => {
    const metrics = await provisionerMetrics();
    const runs = metrics.find(({ name }) => name === 'slipway_provisioner_runs_total');
    const hosts = metrics.find(({ name }) => name === 'slipway_provisioner_hosts');
    expect(new Set(outcomes.namesUnder('Outcomes'))).toEqual(labelValues(runs, 'outcome'));
    const afterRun = ['CONFIRMATION_MISSED', 'ACTIVATION_FAILED', 'ROLLBACK_FAILED', 'NODE_GONE'];
    expect(new Set(outcomes.namesUnder('Failure reasons'))).toEqual(
      new Set([...labelValues(runs, 'reason'), ...afterRun]),
    );
    expect(new Set(outcomes.namesUnder('Host states'))).toEqual(labelValues(hosts, 'state'));
  });

  test('lists every wait cause', () => {
    const causes = Object.keys(WaitCause).filter((name) => !/^UN(SPECIFIED|RECOGNIZED)$/.test(name));
    expect(new Set(outcomes.namesUnder('Wait causes'))).toEqual(new Set(causes));
  });

  test('lists every reason for refusing a report', async () => {
    const refused = (await discoveryServiceMetrics()).find(({ name }) =>
      name.endsWith('reports_refused_total'),
    );
    const documented = outcomes.namesUnder('Refused reports');
    expect([...labelValues(refused, 'reason')].filter((reason) => !documented.includes(reason))).toEqual([]);
  });
});

test.each(await generatedPages())('the generated tables in $path are up to date', ({ current, expected }) => {
  expect(current, 'run "npm run docs"').toBe(expected);
});

test.each(allPages())('$path has no broken links', (page) => {
  expect(page.brokenLinks()).toEqual([]);
});

test('the changelog starts with this version and the release that the upgrade test builds', () => {
  const versions = changelogSections().map((section) => section.split(/\s/)[0]);
  expect(versions.slice(0, 2)).toEqual([productVersion(), previousRelease.version]);
});

test('each upgrade in the changelog has its required steps first, and then at most five highlights', () => {
  for (const section of changelogSections().slice(0, -1)) {
    const [, steps, highlights = ''] = section.split(/^### /m);
    expect(steps).toMatch(/^Before you upgrade/);
    expect(highlights).toMatch(/^Highlights/);
    expect(highlights.match(/^- /gm)?.length ?? 0).toBeLessThanOrEqual(5);
  }
});

function changelogSections(): string[] {
  return readFileSync('CHANGELOG.md', 'utf8').split(/^## /m).slice(1);
}

type Metric = MetricObjectWithValues<MetricValue<string>>;

async function provisionerMetrics(): Promise<Metric[]> {
  const webhooks = [(await Receiver.start()).settings('manual')];
  const app = await new Site().start(['127.0.0.1:1'], { webhooks });
  return slipwayMetrics(app.metrics);
}

function discoveryServiceMetrics(): Promise<Metric[]> {
  const metrics = new Metrics({ site: 'manual', service: 'discovery' });
  discoveryMetrics(metrics, { liveCount: 0, configuredCount: 0 }, { watchers: 0 });
  registerExpiryMetric(metrics, () => undefined);
  callHomeMetrics(metrics, () => ({ streams: { PROVISIONING: 0, KEEP_OPEN: 0 }, waiting: 0, tunnels: 0 }));
  return slipwayMetrics(metrics);
}

async function slipwayMetrics({ registry }: Metrics): Promise<Metric[]> {
  const all = await registry.getMetricsAsJSON();
  return all.filter(({ name }) => name.startsWith('slipway_'));
}

/** Formats a metric as in the manual: `name{label,label}`. */
function nameWithLabels({ name, values }: Metric): string {
  const labels = Object.keys(values[0]?.labels ?? {}).filter((label) => !['site', 'le'].includes(label));
  return labels.length === 0 ? name : `${name}{${labels.join(',')}}`;
}

function labelValues(metric: Metric | undefined, label: string): Set<string> {
  const values = (metric?.values ?? []).map(({ labels }) => String(labels[label] ?? ''));
  return new Set(values.filter((value) => value !== ''));
}

function valueAt(settings: z.output<z.ZodObject>, path: string): unknown {
  return path
    .split('.')
    .reduce<unknown>((value, key) => (value as Record<string, unknown> | undefined)?.[key], settings);
}

/** Parses the default in a table cell as the same type as `like`. */
function parseDefault(cell: string, like: unknown): unknown {
  const [text] = quoted(cell);
  // "none" describes an empty map, or a setting without a default.
  if (text === undefined) return like?.constructor === Object ? {} : undefined;
  if (Array.isArray(like)) return text === '[]' ? [] : [text];
  if (typeof like === 'boolean') return text === 'true';
  if (typeof like === 'number') return /^\d+$/.test(text) ? Number(text) : durationMs(text);
  return text;
}
