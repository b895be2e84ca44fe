// The `startup` benchmark: measures the CPU time of each service until it is ready, and that of `slipway status`.

import type { BenchOptions } from '../options.ts';
import { UsageMeter } from '../process/usage.ts';
import { alternate } from '../sides/alternate.ts';
import { Site, services } from '../site/site.ts';
import { median, rounded } from '../statistics.ts';

const programs = [...services, 'status'] as const;

type CpuMs = Partial<Record<(typeof programs)[number], number>>;

export async function measureStartup(
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
): Promise<object> {
  const { against } = options;
  const rounds = await alternate(options.rounds, progress, {
    site: () => runSide(newDirectory(), options),
    ...(against && { baseline: () => runSide(newDirectory(), options, against) }),
  });
  const figures = programs.map((program) => {
    const cpuMs = rounded(median(rounds.map(({ site }) => Number(site?.[program]))));
    const ratios = rounds.map(({ site, baseline }) => Number(site?.[program]) / Number(baseline?.[program]));
    return [program, { cpuMs, ...(against && { timesBaseline: rounded(median(ratios)) }) }];
  });
  return Object.fromEntries(figures);
}

async function runSide(directory: string, options: BenchOptions, checkout?: string): Promise<CpuMs> {
  await using site = await Site.init(directory, options.fleet.groups, checkout);
  const meter = new UsageMeter(site.components);
  const cpuMs: CpuMs = {};
  for (const service of services) {
    await site.start(service);
    cpuMs[service] = Number(meter.now[service]?.cpuMs);
  }
  const { usage } = await site.measureCommand(['status']);
  return { ...cpuMs, status: rounded((usage.userCPUTime + usage.systemCPUTime) / 1000) };
}
