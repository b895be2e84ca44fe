// Records and summarises CPU profiles of a site's services.

import { copyFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { rounded } from '../statistics.ts';
import { type Site, services } from './site.ts';

/** For each service, the five functions with the most self time, in percent of the time that it was not idle. */
export type TopEntries = Record<string, Record<string, number>>;

/** Call it before the services start. */
export function enableProfiling(): void {
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import ${new URL('profiler.js', import.meta.url)}`;
}

/** Starts profiling. Returns a function that stops, and writes `directory`/SERVICE.cpuprofile. */
export function startProfiles(site: Site, directory: string): () => Promise<TopEntries> {
  const toggle = () => {
    for (const service of services) process.kill(site.pid(service), 'SIGWINCH');
  };
  mkdirSync(directory, { recursive: true });
  toggle();
  return async () => {
    toggle();
    const top: TopEntries = {};
    for (const service of services) {
      const file = join(tmpdir(), `${site.pid(service)}.cpuprofile`);
      await site.until(`the profile of ${service}`, 0, async () => existsSync(file));
      copyFileSync(file, join(directory, `${service}.cpuprofile`));
      top[service] = topEntries(JSON.parse(readFileSync(file, 'utf8')));
    }
    return top;
  };
}

function topEntries({ nodes }: Profiler.Profile): Record<string, number> {
  const hits = new Map<string, number>();
  let total = 0;
  for (const { callFrame, hitCount = 0 } of nodes) {
    if (callFrame.functionName === '(idle)') continue;
    const name = `${callFrame.functionName || '(anonymous)'} ${basename(callFrame.url)}`.trim();
    hits.set(name, (hits.get(name) ?? 0) + hitCount);
    total += hitCount;
  }
  const top = [...hits].sort(([, one], [, other]) => other - one).slice(0, 5);
  return Object.fromEntries(top.map(([name, count]) => [name, rounded((100 * count) / total)]));
}
