// Runs a site's provisioners, with the embedded store or as a cluster, and observes them without scraping their metrics.

import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse, stringify } from 'yaml';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { isReady } from '../../../cli/demo/launch/scrape.ts';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { connect } from '../../../client/index.ts';
import { shareOf } from '../../../services/provisioner/cluster/placement.ts';
import { type Components, runnableMs } from '../process/usage.ts';
import type { Site } from './site.ts';

/** The members are idle if each main thread runs, or waits for a core, for less than this share of the time. */
const idle = { share: 0.2, forMs: 3_000 };

export class Members {
  readonly names: readonly string[];
  readonly #site: Site;
  readonly #nodes: number;
  readonly #running = new Set<string>();

  /** The first member has the site's own settings, and answers the commands. */
  constructor(site: Site, count: number, nodes: number) {
    this.names = Array.from({ length: count }, (_, index) => `member${index + 1}`);
    this.#site = site;
    this.#nodes = nodes;
  }

  get components(): Components {
    return Object.fromEntries(this.names.map((name) => [name, () => [this.#site.pid(name)]]));
  }

  /** Resolves when the members serve all nodes. */
  async start(): Promise<void> {
    await Promise.all(this.names.map((name, index) => this.#startOne(name, index === 0)));
    await this.untilServing();
  }

  async stop(names: readonly string[], signal: NodeJS.Signals): Promise<void> {
    for (const name of names) this.#running.delete(name);
    await Promise.all(names.map((name) => this.#site.stop(name, signal)));
  }

  /** Resolves when each running member has its share of the partitions, and has loaded their nodes. */
  async untilServing(): Promise<void> {
    const names = [...this.#running];
    const client = connect({ env: this.#site.operatorEnv });
    const isServing = async () => {
      const members =
        (await client.status()).cluster?.members.filter(({ name }) => names.includes(name)) ?? [];
      if (members.some(({ name, partitions }) => partitions !== shareOf(name, names).size)) return false;
      // A narrow filter keeps this poll cheap. Members that are still loading are listed whatever the filter.
      return (await client.health({ identities: ['none'] })).unavailable.length === 0;
    };
    try {
      await this.#site.until('all nodes loaded', this.#nodes, () => isServing().catch(() => false), 1_000);
    } finally {
      client.close();
    }
  }

  /** Resolves a few seconds after the background work has ended. */
  async untilIdle(): Promise<void> {
    const pids = [...this.#running].map((name) => this.#site.pid(name));
    const isIdle = async () => {
      const before = pids.map(runnableMs);
      await sleep(idle.forMs);
      return pids.every((pid, at) => runnableMs(pid) - (before[at] ?? 0) < idle.share * idle.forMs);
    };
    await this.#site.until('idle provisioners', this.#nodes, isIdle, 0);
  }

  async #startOne(name: string, isFirst: boolean): Promise<void> {
    const site = this.#site;
    const ports = isFirst ? site.ports : await freePorts(['provisioner', 'provisionerMonitor']);
    const settings = parse(readFileSync(site.path(sitePaths.provisioner), 'utf8'));
    const own = { listen: `127.0.0.1:${ports.provisioner}`, monitor_port: ports.provisionerMonitor };
    // A backup would include another data_dir within the site's directory.
    const member = {
      data_dir: `${site.directory}-${name}`,
      empty_store: 'open',
      cluster: { ...settings.cluster, name },
    };
    const file = site.path(`${name}.yaml`);
    writeFileSync(file, stringify({ ...settings, ...own, ...(settings.cluster && member) }), { mode: 0o600 });
    await site.launch(name, 'provisioner', ['--config', file]);
    this.#running.add(name);
    await site.until(`${name} ready`, this.#nodes, () => isReady(ports.provisionerMonitor));
  }
}
