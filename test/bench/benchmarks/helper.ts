// The `helper` benchmark: compares helpers run by the provisioner's code (`product`) with the same programs run
// directly (`alone`), and measures the effect of a large parent process (`laden`).

import { type HelperKind, helperKinds, modeOf } from '../fleet/helper.ts';
import type { BenchOptions } from '../options.ts';
import { Program } from '../process/program.ts';
import { descendantsOf, UsageMeter } from '../process/usage.ts';
import type { HelperLoadPlan, HelperLoadResult } from '../programs/helper-load.ts';
import { median, rounded } from '../statistics.ts';

export interface HelperFigures {
  readonly helper: HelperKind;
  /** Median helper calls per second. */
  readonly perSecond: { readonly product: number; readonly alone: number };
  readonly ratio: number;
  /** Median CPU time per call, of the calling process and all its descendants. */
  readonly cpuMs: { readonly product: number; readonly alone: number };
  /** Call latency on the `product` side. */
  readonly latencyMs: { readonly p50: number; readonly p99: number };
  /** The `product` side with ballast memory in the calling process. `ratio` is throughput with ballast ÷ without. */
  readonly laden?: {
    readonly ballastMiB: number;
    readonly perSecond: number;
    readonly ratio: number;
    readonly cpuMs: number;
  };
}

/** More memory than a provisioner uses for 50,000 nodes. The cost of a fork grows with the parent's memory. */
const ballastMiB = 600;

/** Calls per round, chosen so that each helper takes about the same time. */
const callsPerRound: Readonly<Record<HelperKind, number>> = {
  'exec-sh': 1_000,
  'exec-python': 200,
  'exec-node': 100,
  'persistent-sh': 10_000,
  'persistent-python': 10_000,
  'persistent-node': 10_000,
};

export async function measureHelper(
  { rounds }: BenchOptions,
  _newDirectory: () => string,
  progress: (text: string) => void,
): Promise<{ readonly sizes: readonly HelperFigures[] }> {
  const measured: HelperFigures[] = [];
  for (const helper of helperKinds) {
    const done: RoundSides[] = [];
    for (let round = 1; round <= rounds; round++) done.push(await measureRound(helper));
    const medianOf = (side: 'alone' | 'product', figure: (result: Round) => number) =>
      rounded(median(done.map((each) => figure(each[side]))));
    const figures: HelperFigures = {
      helper,
      perSecond: {
        product: medianOf('product', ({ perSecond }) => perSecond),
        alone: medianOf('alone', ({ perSecond }) => perSecond),
      },
      ratio: rounded(median(done.map(({ alone, product }) => product.perSecond / alone.perSecond))),
      cpuMs: {
        product: medianOf('product', ({ cpuMs }) => cpuMs),
        alone: medianOf('alone', ({ cpuMs }) => cpuMs),
      },
      latencyMs: { p50: medianOf('product', ({ p50 }) => p50), p99: medianOf('product', ({ p99 }) => p99) },
      ...ladenOf(done),
    };
    measured.push(figures);
    progress(formatProgress(figures));
  }
  return { sizes: measured };
}

interface Round extends Omit<HelperLoadResult, 'seconds'> {
  readonly perSecond: number;
  readonly cpuMs: number;
}

interface RoundSides {
  readonly alone: Round;
  readonly product: Round;
  /** Measured only in exec mode, because persistent helpers are not forked per call. */
  readonly laden: Round | undefined;
}

async function measureRound(helper: HelperKind): Promise<RoundSides> {
  const plan = { helper, calls: callsPerRound[helper], ballastMiB: 0 } as const;
  return {
    alone: await runLoad({ ...plan, side: 'alone' }),
    product: await runLoad({ ...plan, side: 'product' }),
    laden: modeOf(helper) === 'exec' ? await runLoad({ ...plan, side: 'product', ballastMiB }) : undefined,
  };
}

function ladenOf(rounds: readonly RoundSides[]): Pick<HelperFigures, 'laden'> {
  const done = rounds.flatMap(({ laden, product }) => (laden === undefined ? [] : { ...laden, product }));
  if (done.length === 0) return {};
  const medianOf = (figure: (each: (typeof done)[number]) => number) => rounded(median(done.map(figure)));
  return {
    laden: {
      ballastMiB: medianOf((laden) => laden.ballastMiB),
      perSecond: medianOf(({ perSecond }) => perSecond),
      ratio: medianOf(({ perSecond, product }) => perSecond / product.perSecond),
      cpuMs: medianOf(({ cpuMs }) => cpuMs),
    },
  };
}

function formatProgress({ helper, perSecond, ratio, laden }: HelperFigures): string {
  const line = `${helper}: ${perSecond.product} calls/s, alone ${perSecond.alone}, ratio ${ratio}`;
  if (laden === undefined) return line;
  return `${line}; with ${laden.ballastMiB} MiB of ballast ${laden.perSecond} calls/s, ratio ${laden.ratio}`;
}

async function runLoad(plan: HelperLoadPlan): Promise<Round> {
  const program = new Program('bench/programs/helper-load.ts', [JSON.stringify(plan)]);
  try {
    await program.line();
    const costs = new UsageMeter({ all: () => [program.pid, ...descendantsOf(program.pid)] });
    program.send('');
    const { seconds, ...result } = await program.json<HelperLoadResult>();
    return { perSecond: plan.calls / seconds, cpuMs: (costs.now.all?.cpuMs ?? 0) / plan.calls, ...result };
  } finally {
    program.kill();
  }
}
