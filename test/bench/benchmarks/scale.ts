// The `scale` benchmark: the cost of starting, viewing, changing, backing up and restoring a site with many stored nodes.

import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { messageOf } from '../../../shared/errors.ts';
import { PostgresServer } from '../../support/postgres/server.ts';
import type { BenchOptions } from '../options.ts';
import { type Components, descendantsOf, UsageMeter } from '../process/usage.ts';
import { Members } from '../site/members.ts';
import { Site } from '../site/site.ts';
import { addRows, storeNodes } from '../site/stored-nodes.ts';
import { rounded } from '../statistics.ts';

type Figures = Readonly<Record<string, number | string>>;

/** Runs and measures one step. `work` can return further figures. */
type Step = (name: string, work: () => Promise<unknown>) => Promise<void>;

interface Run {
  readonly site: Site;
  readonly members: Members;
  readonly postgres: PostgresServer | undefined;
  readonly nodes: number;
  readonly step: Step;
}

/** All members and the database share the cores, so a member can wait longer than the default lease. */
const lease = '20s';
const timeout = ['--timeout', '10m'];

export async function measureScale(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<object> {
  // Under root, PostgreSQL runs as another user, which must reach its folder in the benchmark's directory.
  chmodSync(dirname(newDirectory()), 0o711);
  const sizes: object[] = [];
  for (const nodes of options.sizes.length > 0 ? options.sizes : [10_000]) {
    for (const checkout of options.against === undefined ? [undefined] : [options.against, undefined]) {
      await using postgres = options.members === undefined ? undefined : await PostgresServer.create();
      await using site = await Site.init(newDirectory(), options.fleet.groups, checkout, ['--publish']);
      const members = new Members(site, options.members ?? 1, nodes);
      const results: Record<string, Figures> = {};
      const step: Step = async (name, work) => {
        results[name] = await measure({ ...members.components, ...databaseOf(postgres) }, work);
        progress(`${name}: ${JSON.stringify(results[name])}`);
      };
      progress(`storing ${nodes} nodes`);
      await runSteps({ site, members, postgres, nodes, step });
      sizes.push({ nodes, checkout: checkout === undefined ? 'this' : 'other', ...results });
    }
  }
  return { sizes };
}

async function runSteps(run: Run): Promise<void> {
  const { site, members, postgres, nodes, step } = run;
  const fromFiles = { publish: false, profiles: sitePaths.profiles, secrets_dir: undefined };
  site.set('provisioner', { ...fromFiles, 'records.max_count': Math.max(2 * nodes, 200_000) });
  await storeNodes(site, nodes);
  if (postgres !== undefined) {
    site.set('provisioner', {
      cluster: { url: (await postgres.createDatabase()).url, name: members.names[0], lease },
    });
    await step('import', () =>
      command(site, ['cluster', 'import', '--config', site.path(sitePaths.provisioner)]),
    );
  }
  // The copies have no valid assessment, as after an upgrade.
  await step('firstStart', () => members.start().then(() => members.untilIdle()));
  await members.stop(members.names, 'SIGTERM');
  await step('start', () => members.start());
  await step('afterStart', () => members.untilIdle());
  await step('status', () => command(site, ['status', ...timeout], new RegExp(`\\b${nodes} well`)));
  await step('repeatedStatus', () => repeatStatus(site));
  await step('pagesByHealth', () => command(site, ['fleet', '--csv', '--health', 'well', ...timeout]));
  await step('pagesSorted', () => command(site, ['fleet', '--csv', '--sort', 'expires', ...timeout]));
  await step('fleetByExpiry', () => command(site, ['fleet', '--expires-within', '1h', ...timeout]));
  await step('fleetByHealth', () => command(site, ['fleet', '--health', 'outdated', ...timeout]));
  await step('fleetSorted', () => command(site, ['fleet', '--sort', 'expires', '--limit', '50', ...timeout]));
  await step('newRow', () => addRow(run));
  await step('planOfATenth', () =>
    command(site, ['plan', '--match', '*0.example.invalid', ...timeout], /Nothing would change/),
  );
  await applyRow(run);
  const archive = `${site.directory}.tar.gz`;
  await step('backup', () => command(site, ['backup', archive, '--site', site.directory, ...timeout]));
  if (members.names.length > 1) {
    await members.stop(members.names.slice(-1), 'SIGKILL');
    await step('takeover', () => members.untilServing());
    await step('afterTakeover', () => members.untilIdle());
  }
  await members.stop(members.names, 'SIGKILL');
  const target = await restoreFlags(run);
  await step('restore', () => command(site, ['restore', archive, `${site.directory}-restored`, ...target]));
}

/** Lasts for the longest TTL of the health count, so that the figure includes its share of counting. */
async function repeatStatus(site: Site): Promise<void> {
  for (let round = 0; round < 30; round += 1)
    await Promise.all([command(site, ['status', '--json', ...timeout]), sleep(2_000)]);
}

async function addRow({ site, members, nodes }: Run): Promise<void> {
  addRows(site, ['new.example.invalid']);
  const hasReloaded = (name: string) =>
    readFileSync(site.path(`${name}.log`), 'utf8').includes('profiles_reloaded');
  await site.until('the reload of the data file', nodes, async () => members.names.every(hasReloaded));
  await members.untilIdle();
}

/** Switches the site to publishing, and then measures `slipway apply` with one more row. */
async function applyRow({ site, members, step }: Run): Promise<void> {
  await members.stop(members.names, 'SIGTERM');
  site.set('provisioner', { publish: true, profiles: undefined });
  await members.start();
  const apply = ['apply', site.path(sitePaths.profiles), '--yes', ...timeout];
  await step('firstApply', () => command(site, apply).finally(() => members.untilIdle()));
  addRows(site, ['applied.example.invalid']);
  await step('applyNewRow', () => command(site, apply, /Published/).finally(() => members.untilIdle()));
}

async function restoreFlags({ site, postgres }: Run): Promise<string[]> {
  if (postgres === undefined) return [];
  const file = `${site.directory}.url`;
  writeFileSync(file, (await postgres.createDatabase()).url, { mode: 0o600 });
  return ['--cluster-url-file', file];
}

/** Returns the command's own usage. Throws if it fails, or if its output lacks `expected`. */
async function command(site: Site, args: readonly string[], expected = /^/): Promise<Figures> {
  const { output, usage } = await site.measureCommand(args);
  if (!expected.test(output)) throw new Error(`slipway ${args[0]} did not print ${expected}:\n${output}`);
  const { userCPUTime, systemCPUTime, maxRSS, replyBytes } = usage;
  return {
    commandCpuSeconds: rounded((userCPUTime + systemCPUTime) / 1e6),
    commandPeakMiB: rounded(maxRSS / 1024),
    replyKiB: rounded(replyBytes / 1024),
  };
}

function databaseOf(postgres: PostgresServer | undefined): Components {
  const pid = postgres?.pid;
  return pid === undefined ? {} : { database: () => [pid, ...descendantsOf(pid)] };
}

async function measure(components: Components, work: () => Promise<unknown>): Promise<Figures> {
  const meter = new UsageMeter(components);
  const began = performance.now();
  // A large run takes an hour, so a failed step does not end it.
  const own = await work().catch((error: unknown) => ({ failed: messageOf(error) }));
  const figures: Record<string, number | string> = {
    seconds: rounded((performance.now() - began) / 1_000),
    ...Object(own),
  };
  for (const [name, { cpuMs, anonMiB }] of Object.entries(meter.now)) {
    if (anonMiB === 0) continue;
    figures[`${name}CpuSeconds`] = rounded(cpuMs / 1_000);
    if (name !== 'database') figures[`${name}MiB`] = rounded(anonMiB);
  }
  return figures;
}
