// Runs a real Prometheus on loopback with the shipped jobs and alert rules, until the test ends.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import { prometheusConfig } from './shipped.ts';

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

interface QueryResponse {
  readonly error?: string;
  readonly data?: { readonly result: readonly { metric: Sample['labels']; value: [number, string] }[] };
}

type Query = (expr: string) => Promise<Sample[]>;

const program = 'prometheus';

export function hasPrometheus(): boolean {
  return spawnSync(program, ['--version']).error === undefined;
}

/**
 * Returns a function that evaluates an instant query. It rejects until Prometheus is ready, and if the query is invalid.
 *
 * @param monitorPorts the targets by job name
 */
export async function startPrometheus(
  monitorPorts: Readonly<Record<string, readonly number[]>>,
): Promise<Query> {
  const shipped = prometheusConfig();
  return await startPrometheusWith({
    rule_files: shipped.rule_files.map((file) => join(projectRoot(), 'deploy/prometheus', file)),
    scrape_configs: shipped.scrape_configs.map((job) => ({
      ...job,
      static_configs: [{ targets: monitorPorts[job.job_name]?.map((port) => `127.0.0.1:${port}`) }],
    })),
  });
}

/** Like {@link startPrometheus}, with other jobs and rules. */
export async function startPrometheusWith(settings: object): Promise<Query> {
  const folder = temporaryDirectory();
  const address = `127.0.0.1:${(await freePorts(['web'])).web}`;
  const config = { global: { scrape_interval: '1s' }, ...settings };
  writeFileSync(join(folder, 'prometheus.yml'), stringify(config));
  const args = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', '--log.level=error'];
  const child = spawn(program, [...args, `--web.listen-address=${address}`], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  return async (query) => {
    const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`);
    const { error, data } = (await response.json()) as QueryResponse;
    if (data === undefined) throw new Error(`Prometheus rejected ${query}: ${error}`);
    return data.result.map(({ metric, value }) => ({
      labels: metric,
      value: Number(value[1].replace('Inf', 'Infinity')),
    }));
  };
}
