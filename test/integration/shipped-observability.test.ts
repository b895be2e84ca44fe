// Static checks of the Prometheus and Grafana files in deploy/. test/e2e/metrics.test.ts checks their queries against
// real metrics.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { projectRoot } from '../../cli/files/project-root.ts';
import { readQuery } from '../support/queries/promql.ts';
import {
  alertRules,
  dashboardPanels,
  prometheusConfig,
  read,
  shippedQueries,
} from '../support/queries/shipped.ts';
import { Page } from './manual-support.ts';

const rules = alertRules();
const panels = dashboardPanels();

interface ComposeFile {
  readonly services: Readonly<
    Record<
      string,
      { readonly image?: string; readonly profiles?: readonly string[]; readonly volumes?: readonly string[] }
    >
  >;
}

describe('alerts', () => {
  test.each(rules)('$alert links to the manual', ({ annotations: { manual } }) => {
    const [path = '', anchor = ''] = manual.split('#');
    expect(existsSync(join(projectRoot(), path))).toBe(true);
    expect(new Page(path).hasAnchor(anchor)).toBe(true);
  });

  test('each alert has its own name', () => {
    const names = rules.map(({ alert }) => alert);
    expect(new Set(names).size).toBe(names.length);
  });
});

describe('the dashboard', () => {
  test('has panels with unique IDs that do not overlap', () => {
    expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
    const taken = new Map<string, string>();
    for (const { title, gridPos } of panels) {
      expect(gridPos.x + gridPos.w).toBeLessThanOrEqual(24);
      for (let x = gridPos.x; x < gridPos.x + gridPos.w; x++) {
        for (let y = gridPos.y; y < gridPos.y + gridPos.h; y++) {
          expect(taken.get(`${x},${y}`), `${title} overlaps another panel`).toBeUndefined();
          taken.set(`${x},${y}`, title);
        }
      }
    }
  });

  test('has a query in every panel except row headers', () => {
    const silent = panels.filter(({ type, targets }) => type !== 'row' && targets.length === 0);
    expect(silent).toEqual([]);
  });
});

test.each(shippedQueries())('the query of $where parses', ({ expr }) => {
  expect(readQuery(expr).selectors).not.toEqual([]);
});

describe('the observability profile of docker-compose.yml', () => {
  const { services } = parse(read('docker-compose.yml'), { merge: true }) as ComposeFile;

  test('contains only Prometheus and Grafana, with pinned versions', () => {
    const names = Object.keys(services).filter((name) => services[name]?.profiles !== undefined);
    expect(names).toEqual(['prometheus', 'grafana']);
    for (const name of names) {
      expect(services[name]?.profiles).toEqual(['observability']);
      expect(services[name]?.image).toMatch(/:v?\d+\.\d+\.\d+$/);
    }
  });

  test('mounts paths that exist', () => {
    const mounted = ['prometheus', 'grafana'].flatMap((name) => services[name]?.volumes ?? []);
    const paths = mounted.map((volume) => volume.split(':')[0] ?? '').filter((path) => path.startsWith('.'));
    expect(paths).not.toEqual([]);
    for (const path of paths) expect(existsSync(join(projectRoot(), path)), path).toBe(true);
  });

  test('refers to services and rule files that exist', () => {
    const { scrape_configs: jobs, rule_files: files } = prometheusConfig();
    const hosts = jobs.flatMap(({ static_configs: configs }) =>
      configs.flatMap(({ targets }) => targets.map((target) => target.split(':')[0] ?? '')),
    );
    expect(hosts.filter((host) => services[host] === undefined)).toEqual([]);
    for (const file of files) expect(existsSync(join(projectRoot(), 'deploy/prometheus', file))).toBe(true);
  });
});

const promtool = spawnSync('promtool', ['--version']).error === undefined;
if (!promtool)
  process.stderr.write('promtool is not installed: skipping the Prometheus configuration check.\n');

describe.skipIf(!promtool)('promtool', () => {
  test('accepts the configuration and the alert rules', () => {
    const file = join(projectRoot(), 'deploy/prometheus/prometheus.yml');
    const { status, stdout, stderr } = spawnSync('promtool', ['check', 'config', file], { encoding: 'utf8' });
    expect(status, stdout + stderr).toBe(0);
  });
});
