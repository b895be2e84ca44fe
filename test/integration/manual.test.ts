// Checks the manual against the code: flags, metrics, codes, generated tables and links.

import { readFileSync } from 'node:fs';
import type { MetricObjectWithValues, MetricValue } from 'prom-client';
import { describe, expect, test } from 'vitest';
import * as z from 'zod';
import { callHomeMetrics } from '../../services/discovery/call-home/metrics.js';
import { discoveryMetrics, registerExpiryMetric } from '../../services/discovery/metrics.js';
import { duration, flag, listenAddress, listOf, text, wholeNumber } from '../../shared/config/fields.js';
import { WaitCause } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { Metrics } from '../../shared/telemetry/metrics.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { generatedPages } from '../docs/generated.js';
import { settingRows } from '../docs/setting-rows.js';
import { previousRelease } from '../support/previous-release.js';
import { Receiver } from '../support/webhooks/receiver.js';
import { allPages, Page } from './manual-support.js';
import { Site } from './provisioner-support.js';

const outcomes = new Page('docs/reference/findings.md');

describe('the rows of the settings reference', () => {
  test('show each default as YAML, and the range that the field enforces', () => {
    const schema = z.object({
      hold: duration({ min: '1s', max: '1h' }).prefault('60s').describe('Hold.'),
      listen: listenAddress().default('[::]:7430').describe('Listener.'),
      workers: wholeNumber(1, 10_000).default(4).meta({ description: 'Runs.', defaultText: 'the cores' }),
      hooks: listOf(z.object({ url: text().describe('URL.') }))
        .optional()
        .describe('Hooks.'),
    });
    expect(settingRows(schema)).toEqual([
      { path: 'hold', defaultValue: '`60s`', meaning: 'Hold. From `1s` to `1h`.' },
      { path: 'listen', defaultValue: '`"[::]:7430"`', meaning: 'Listener.' },
      { path: 'workers', defaultValue: 'the cores', meaning: 'Runs. From 1 to 10,000.' },
      { path: 'hooks', defaultValue: 'none', meaning: 'Hooks.' },
      { path: 'hooks[].url', defaultValue: 'required', meaning: 'URL.' },
    ]);
  });

  test('reject a setting without a description', () => {
    const schema = z.object({ features: z.object({ jwt: flag().default(false) }) });
    expect(() => settingRows(schema)).toThrow('features.jwt has no description');
  });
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
