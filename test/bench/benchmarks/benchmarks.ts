// Maps command-line names to benchmarks.

import type { BenchmarkName, BenchOptions } from '../options.ts';
import { measureBare } from './bare.ts';
import { measureCallHome } from './call-home.ts';
import { measureCluster } from './cluster.ts';
import { measureCost } from './cost.ts';
import { measureDashboard } from './dashboard.ts';
import { measureGrowth } from './growth.ts';
import { measureHeldStreams } from './held-streams.ts';
import { measureHelper } from './helper.ts';
import { measureIdleAgent } from './idle-agent.ts';
import { measureOverload } from './overload.ts';
import { measureProvision } from './provision.ts';
import { measureFleet } from './provisioned-fleet.ts';
import { measureRegistry } from './registry.ts';
import { measureScale } from './scale.ts';
import { measureSite } from './site.ts';
import { measureStartup } from './startup.ts';
import { measureSubscribers } from './subscribers.ts';
import { measureWatch } from './watch.ts';

/**
 * Runs a benchmark and returns its result.
 *
 * @param newDirectory returns an unused path under the benchmark's temporary directory
 * @param progress prints a progress message
 */
export type Benchmark = (
  options: BenchOptions,
  newDirectory: () => string,
  progress: (text: string) => void,
) => Promise<object>;

export const benchmarks: Readonly<Record<BenchmarkName, Benchmark>> = {
  bare: measureBare,
  provision: (options, ...rest) => (options.callHome ? measureCallHome : measureProvision)(options, ...rest),
  helper: measureHelper,
  watch: measureWatch,
  subscribers: measureSubscribers,
  registry: measureRegistry,
  growth: measureGrowth,
  overload: measureOverload,
  dashboard: measureDashboard,
  cluster: measureCluster,
  scale: measureScale,
  site: measureSite,
  cost: measureCost,
  fleet: measureFleet,
  startup: measureStartup,
  agent: measureIdleAgent,
  streams: measureHeldStreams,
};
