// Records the commit and machine that produced a result, so that results can be compared.

import { execFileSync } from 'node:child_process';
import { availableParallelism, cpus, loadavg } from 'node:os';
import { projectRoot } from '../../cli/files/project-root.ts';
import { keyExchange } from './key-exchange.ts';

const maxIdleLoad = 0.2;

export interface Stamp {
  /** Short commit hash, followed by `+` if there are uncommitted changes. */
  readonly commit: string;
  readonly node: string;
  readonly cores: number;
  readonly processor: string;
  /** The negotiated TLS group; see {@link keyExchange}. */
  readonly keyExchange: string;
  /** One-minute load average before the benchmark. Above {@link maxIdleLoad}, the machine counts as busy. */
  readonly load: number;
  readonly time: string;
}

export async function newStamp(): Promise<Stamp> {
  return {
    commit: commit(),
    node: process.version,
    cores: availableParallelism(),
    processor: cpus()[0]?.model.trim() ?? '',
    keyExchange: await keyExchange(),
    load: Number((loadavg()[0] ?? 0).toFixed(2)),
    time: new Date().toISOString(),
  };
}

/** Formats the stamp as a table footer. */
export function formatStamp({ commit, node, cores, keyExchange, load }: Stamp): string {
  const warning = load > maxIdleLoad ? ' (the machine was busy, so throughput may be understated)' : '';
  return `${commit}, Node.js ${node}, ${cores} cores, key exchange ${keyExchange}, load ${load}${warning}`;
}

function commit(): string {
  try {
    const git = (...args: string[]) =>
      execFileSync('git', args, {
        cwd: projectRoot(),
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore'],
      });
    const changed = git('status', '--porcelain').trim() !== '';
    return `${git('rev-parse', '--short', 'HEAD').trim()}${changed ? '+' : ''}`;
  } catch {
    return 'unknown';
  }
}
