// The `agent` benchmark: measures the private memory and the traffic of a packaged agent that has nothing to do.

import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { run } from '../../support/user-shell.ts';
import type { BenchOptions } from '../options.ts';
import { trafficTo } from '../process/traffic.ts';
import { privateMiB } from '../process/usage.ts';
import { Site, services } from '../site/site.ts';
import { rounded } from '../statistics.ts';

/** V8 returns the memory of the provisioning within this time. */
const settleMs = 60_000;
const dayMs = 86_400_000;

/** The starter profile would write outside the site's directory. */
const profiles = `profiles:
  - name: web
    match: { identity: "web-*" }
    certificate: { directory: tls }
    files: [{ path: role, content: web }]
`;

interface Figures {
  readonly checkout: string;
  readonly privateMiB: number;
  readonly emptyNodeMiB: number;
  readonly timesEmptyNode: number;
  readonly megabytesPerDay: number;
  readonly packetsPerDay: number;
}

export async function measureIdleAgent(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<object> {
  const { against } = options;
  // Neither figure depends on the machine's load, so the checkouts run at the same time.
  const [current, baseline] = await Promise.all([
    runSide(newDirectory(), options, progress, projectRoot()),
    against === undefined ? undefined : runSide(newDirectory(), options, progress, against),
  ]);
  if (baseline === undefined) return { sizes: [current] };
  return {
    sizes: [current, baseline],
    memoryTimesBaseline: rounded(current.privateMiB / baseline.privateMiB),
    trafficTimesBaseline: rounded(current.megabytesPerDay / baseline.megabytesPerDay),
  };
}

async function runSide(
  directory: string,
  { fleet, steadyMs }: BenchOptions,
  progress: (text: string) => void,
  checkout: string,
): Promise<Figures> {
  const prefix = await installAgent(checkout, `${directory}-agent`);
  await using site = await Site.init(directory, fleet.groups, checkout);
  writeFileSync(site.path(sitePaths.profiles), profiles);
  site.setPace(fleet.paceMs);
  for (const service of services) await site.start(service);
  // The caller's variables, such as NODE_EXTRA_CA_CERTS, would add to the memory.
  using agent = spawn(join(prefix, 'bin/slipway-agent'), ['--config', site.path(sitePaths.agent)], {
    env: {
      PATH: process.env.PATH,
      SLIPWAY_IDENTITY: 'web-1.example.invalid',
      SLIPWAY_DISCOVERY: `127.0.0.1:${site.ports.nodes}`,
    },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  using empty = spawn(join(prefix, 'lib/slipway-agent/node'), ['-e', 'process.stdin.resume()'], { env: {} });
  await site.until('the agent to be confirmed', 1, async () => {
    if (agent.exitCode !== null) throw new Error(`the agent exited with ${agent.exitCode}`);
    return (await site.metric('provisioner', 'confirmed_total')) > 0;
  });
  progress(`${checkout}: the agent is confirmed`);

  await wait(settleMs);
  const before = trafficTo(site.ports.nodes);
  await wait(steadyMs);
  const after = trafficTo(site.ports.nodes);
  if (after.from !== before.from) throw new Error('the agent lost its stream during the measurement');
  const agentMiB = privateMiB(Number(agent.pid));
  const emptyMiB = privateMiB(Number(empty.pid));
  return {
    checkout,
    privateMiB: rounded(agentMiB),
    emptyNodeMiB: rounded(emptyMiB),
    timesEmptyNode: rounded(agentMiB / emptyMiB),
    megabytesPerDay: rounded(((after.bytes - before.bytes) * dayMs) / steadyMs / 1e6),
    packetsPerDay: rounded(((after.packets - before.packets) * dayMs) / steadyMs),
  };
}

/** Builds the checkout's .tar.gz with its pinned Node.js, unpacks it, and returns its prefix. */
async function installAgent(checkout: string, outputDirectory: string): Promise<string> {
  const flags = ['--pinned-node', '--compression', 'gzip', '--out', outputDirectory];
  const paths = await run(checkout, 'npm', 'run', '--silent', 'package', '--', ...flags);
  const suffix = `${process.arch === 'x64' ? 'amd64' : process.arch}.tar.gz`;
  const tarball = paths.split('\n').find((path) => path.endsWith(suffix)) ?? '';
  const prefix = join(outputDirectory, 'usr');
  mkdirSync(prefix);
  execFileSync('tar', ['-xf', tarball, '-C', prefix]);
  return prefix;
}
