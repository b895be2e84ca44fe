// Maps command-line names to benchmarks.

import type { BenchmarkName, BenchOptions } from '../options.js';
import { measureBare } from './bare.js';
import { measureCallHome } from './call-home.js';
import { measureCluster } from './cluster.js';
import { measureCost } from './cost.js';
import { measureDashboard } from './dashboard.js';
import { measureGrowth } from './growth.js';
import { measureHeldStreams } from './held-streams.js';
import { measureHelper } from './helper.js';
import { measureIdleAgent } from './idle-agent.js';
import { measureOverload } from './overload.js';
import { measureProvision } from './provision.js';
import { measureFleet } from './provisioned-fleet.js';
import { measureRegistry } from './registry.js';
import { measureScale } from './scale.js';
import { measureSite } from './site.js';
import { measureStartup } from './startup.js';
import { measureSubscribers } from './subscribers.js';
import { measureWatch } from './watch.js';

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
