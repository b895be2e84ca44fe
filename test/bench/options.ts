// Parses and validates the options of `npm run bench`.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { parseWeights } from '../../services/mock-node/personas/weights.ts';
import { durationMs } from '../../shared/config/durations.ts';
import { areValidGroups } from '../../shared/tls/groups.ts';
import { UsageError, usageErrorOf } from './command-line.ts';
import { type HelperKind, helperKinds } from './fleet/helper.ts';

export const benchmarkNames = [
  'bare',
  'provision',
  'helper',
  'watch',
  'subscribers',
  'registry',
  'growth',
  'overload',
  'dashboard',
  'cluster',
  'scale',
  'site',
  'cost',
  'fleet',
  'startup',
  'agent',
  'streams',
] as const;

export type BenchmarkName = (typeof benchmarkNames)[number];

/** Fleet parameters, shared by both sides of a comparison. */
export interface FleetOptions {
  readonly nodes: number;
  /** Time window in which all nodes start. */
  readonly withinMs: number;
  /** Report interval. With the default of one hour, nodes send only STARTUP, SHUTDOWN and PROVISIONED reports. */
  readonly paceMs: number;
  /** Number of nodes provisioned concurrently. */
  readonly workers: number;
  readonly helper: HelperKind;
  readonly tls: boolean;
  /** The services' `tls.groups` setting. If empty, the system default applies. */
  readonly groups: readonly string[];
  readonly features: { readonly jwt: boolean; readonly ed25519: boolean };
}

export interface BenchOptions {
  readonly measure: BenchmarkName;
  readonly fleet: FleetOptions;
  /** Value of the mock node's --personas flag. If undefined, all nodes are healthy. */
  readonly personas: string | undefined;
  /** For provision --call-home: the flags that make the swarm call home. */
  readonly callHome?: readonly string[];
  /** For site, fleet and streams: the number of processes that share the nodes. Default 1. */
  readonly simulators?: number;
  /** For site: the directory that receives the services' CPU profiles. */
  readonly profileDirectory?: string;
  /** For scale: the size of the cluster. If undefined, the site has the embedded store. */
  readonly members?: number;
  /** The absolute path of another built checkout to compare with. */
  readonly against?: string;
  /** For site, cost and streams: configured nodes do not keep their streams open. */
  readonly withoutStreams?: boolean;
  /** For site: the site enrols no node. */
  readonly withoutKeys?: boolean;
  /** Number of measurements per side. */
  readonly rounds: number;
  /** For overload: the duration of each outage and of the steady phase. */
  readonly outageMs: number;
  readonly steadyMs: number;
  /** For growth: the idle time between the end of the last hold and the next memory reading. */
  readonly restMs: number;
  /** For growth: the idle time before one more reading for the last fleet. Ignored unless it exceeds `restMs`. */
  readonly longRestMs: number;
  /** For growth: the number of warm-up nodes provisioned before each measured fleet. */
  readonly warmNodes: number;
  /** Numbers of nodes or subscribers to measure in sequence. If empty, the benchmark's defaults apply. */
  readonly sizes: readonly number[];
  /** Print one JSON object to stdout and everything else to stderr. */
  readonly json: boolean;
  /** Keep the directory with configuration, logs and data. */
  readonly keep: boolean;
}

export const usage = `usage: npm run bench -- BENCHMARK [options]

Benchmarks:
  bare         Baseline: make the calls of a run on each swarm node with grpc-js alone
  provision    Provision a swarm with discovery and the provisioner, alternating with bare
  helper       Compare helpers run by the provisioner's code with the same programs run directly,
               and with 600 MiB of extra memory in the calling process
  watch        Stream events to 1, 10, 100 and 500 subscribers (10% stalled), then run the subscribers benchmark
  subscribers  Compare provisioning with and without 100 subscribers (10% stalled)
  registry     Measure discovery's report throughput and memory with 1000, 10000 and 50000 nodes
  growth       Measure CPU per node and memory while provisioning 1000, 5000, 20000 and 50000 nodes
  overload     Make all nodes report at once, then test recovery from an outage of each service
  dashboard    Time the pages of slipway ui in Chromium with 50000 node records
  cluster      Measure takeover after SIGKILL, throughput of 1, 2 and 3 provisioners with a slow helper,
               and CPU per node with PostgreSQL against the embedded store
  scale        Start, view, edit, plan, back up and restore a site with 10000 stored nodes (alias: records)
  site         Compare the services' CPU per node on a site from slipway init with a minimal implementation
  cost         Count the whole work of a provisioning, an update and a renewal on such a site
  fleet        Provision such a site, then measure it at rest, across restarts, in a plan and in renewals
  startup      Measure the CPU of each service until it is ready, and of slipway status
  agent        Measure the private memory and the daily traffic of an idle packaged agent
  streams      Measure discovery's CPU for each 1000 configured nodes that hold a stream

Options:
  --nodes N             Number of nodes (default: 3000; for cost: 100; for streams: 2000)
  --within DURATION     Time window in which all nodes start (default: 1s). For growth, the window of the
                        largest fleet (default: 1m); smaller fleets start at the same rate.
                        The default is 40ms per node for site and streams, and 100ms per node for cost
  --workers N           Number of nodes provisioned concurrently (default: 64)
  --helper KIND         ${helperKinds.join(', ')}
                        (default: exec-sh; for growth: persistent-python)
  --tls MODE            required or insecure (default: required)
  --groups LIST         TLS key exchange groups as in tls.groups, such as X25519 (default: the system's)
  --features LIST       none, or a comma-separated list of jwt and ed25519 (default: none)
  --personas LIST       provision: persona weights as in the mock node's --personas; skips bare
  --call-home           provision: compare nodes that call home with nodes that are dialled; skips bare
  --streams-per-connection N
                        With --call-home: nodes per connection to discovery; a real node has its own (default: 50)
  --simulators N        site, fleet, streams: processes that share the nodes; for fleet, each 2000 nodes (default: 1)
  --profile DIR         site: write the services' CPU profiles to DIR, and print their top five entries
  --members N           scale: run N provisioners with PostgreSQL (default: one, with the embedded store)
  --against DIR         site, cost, fleet, scale, startup, agent, streams: also measure the built checkout in DIR,
                        of 0.3.0 or later (for scale: 0.5.0 or later; for agent and streams: 0.6.0 or later)
  --without-streams     site, cost, streams: configured nodes do not ask to keep their streams open;
                        site skips the floor
  --without-keys        site: set node_keys to off, so that no node is enrolled; skips the floor
  --rounds N            Measurements per side; the median is reported (default: 3)
  --outage DURATION     overload: duration of each service's outage (default: 30s)
  --steady DURATION     overload, fleet: duration of the steady phase (default: 30s).
                        agent, streams: duration of a measurement (default: 15m for agent, 90s for streams)
  --rest DURATION       growth: idle time after the last hold before memory is read again (default: 2m)
  --long-rest DURATION  growth: longer idle time for one more reading of the last fleet (default: none)
  --pace DURATION       growth: report_interval; a lease lasts three times as long (default: 1h).
                        fleet, agent, streams: the time between a node's check-ins (default: 5m; for streams: 1h)
  --warm N              growth: nodes provisioned before each fleet to warm up the JIT compiler (default: none)
  --sizes LIST          watch, subscribers, registry, growth, scale, dashboard:
                        comma-separated numbers of nodes or subscribers
  --json                Print one JSON object to stdout and everything else to stderr
  --keep                Keep the directory with configuration, logs and data
  --help                Show this help
`;

/** Defaults by fleet size. The helper modes follow the advice in docs/reference/limits.md. */
const smallFleet = { within: '1s', helper: 'exec-sh' } as const;
const largeFleet = { within: '1m', helper: 'persistent-python' } as const;

/** Slow enough for two cores. Both sides of `site` then take equally long, and so receive as many reports. */
const msPerNode: Partial<Record<BenchmarkName, number>> = { site: 40, cost: 100, streams: 40 };

const defaultNodes: Partial<Record<BenchmarkName, number>> = { cost: 100, streams: 2_000 };

/** Multiples of the heartbeat interval, and for `agent` also of the check-in interval. */
const defaultSteady: Partial<Record<BenchmarkName, string>> = { agent: '15m', streams: '90s' };

const benchmarksWithInitSettings: readonly BenchmarkName[] = ['site', 'cost', 'fleet', 'agent', 'streams'];

/**
 * Parses the arguments that follow the program name.
 *
 * @returns undefined for --help
 * @throws UsageError listing every problem
 */
export function parseBenchOptions(args: readonly string[]): BenchOptions | undefined {
  const { values, positionals } = read(args);
  if (values.help) return undefined;
  const problems: string[] = [];
  const required = <T>(what: string, value: T | undefined, expected: string, fallback: T): T => {
    if (value === undefined) problems.push(`${what}: expected ${expected}`);
    return value ?? fallback;
  };
  const number = (
    flag: 'nodes' | 'workers' | 'rounds' | 'warm' | 'streams-per-connection' | 'simulators' | 'members',
    max: number,
    fallback: number,
  ) => {
    const text = values[flag];
    if (text === undefined) return fallback;
    return required(`--${flag} ${text}`, parseCount(text, max), `a whole number from 1 to ${max}`, fallback);
  };
  const duration = (
    flag: 'within' | 'outage' | 'steady' | 'rest' | 'long-rest' | 'pace',
    fallback = '30s',
  ) => {
    const text = values[flag] ?? fallback;
    return required(`--${flag} ${text}`, parseDuration(text), 'a duration such as 1s', 0);
  };

  const measure = benchmarkNames.find(
    (name) => name === (positionals[0] === 'records' ? 'scale' : positionals[0]),
  );
  if (positionals.length > 1)
    problems.push(`${positionals.slice(1).join(' ')}: only one benchmark is expected`);
  const features = values.features === 'none' ? [] : values.features.split(',');
  if (features.some((name) => name !== 'jwt' && name !== 'ed25519')) {
    problems.push(
      `--features ${values.features}: expected none or a comma-separated list of jwt and ed25519`,
    );
  }
  if (values.tls !== 'required' && values.tls !== 'insecure') {
    problems.push(`--tls ${values.tls}: expected required or insecure`);
  }
  const groups = values.groups?.split(',') ?? [];
  if (!areValidGroups(groups))
    problems.push(`--groups ${values.groups}: expected groups such as X25519,P-256`);
  const maxSize = measure === 'scale' ? 900_000 : 200_000;
  const sizes =
    values.sizes === undefined ? [] : values.sizes.split(',').map((text) => parseCount(text, maxSize));
  if (sizes.includes(undefined))
    problems.push(`--sizes ${values.sizes}: expected comma-separated numbers from 1 to ${maxSize}`);
  if (measure !== undefined) problems.push(...unsupportedFlags(measure, values));
  if (values.personas !== undefined) problems.push(...validatePersonas(values.personas));
  if (values['call-home'] && values.personas !== undefined)
    problems.push('--call-home: cannot be combined with --personas');
  if (!values['call-home'] && values['streams-per-connection'] !== undefined)
    problems.push('--streams-per-connection: needs --call-home');
  const hasOwnSettings =
    values.helper ?? values.workers ?? (values.tls !== 'required' || features.length > 0);
  if (measure !== undefined && benchmarksWithInitSettings.includes(measure) && hasOwnSettings)
    problems.push(`--helper, --workers, --tls, --features: ${measure} uses the settings from slipway init`);
  if (values.against !== undefined && !existsSync(resolve(values.against, 'dist/cli/main.js')))
    problems.push(`--against ${values.against}: expected a checkout in which "npm run build" has run`);
  if (values.against !== undefined && values.profile !== undefined)
    problems.push('--against: cannot be combined with --profile');
  const nodes = number('nodes', 200_000, (measure && defaultNodes[measure]) ?? 3_000);
  const startMs = measure && msPerNode[measure];
  const defaults = measure === 'growth' ? largeFleet : smallFleet;
  const helper = helperKinds.find((kind) => kind === (values.helper ?? defaults.helper));
  const options: BenchOptions = {
    measure: required(positionals[0] ?? 'benchmark', measure, `one of ${benchmarkNames.join(', ')}`, 'bare'),
    fleet: {
      nodes,
      withinMs: duration('within', startMs ? `${startMs * nodes}ms` : defaults.within),
      paceMs: duration('pace', measure === 'fleet' || measure === 'agent' ? '5m' : '1h'),
      workers: number('workers', 10_000, 64),
      helper: required(`--helper ${values.helper}`, helper, `one of ${helperKinds.join(', ')}`, 'exec-sh'),
      tls: values.tls === 'required',
      groups,
      // ed25519 implies jwt, as in the provisioner.
      features: { jwt: features.length > 0, ed25519: features.includes('ed25519') },
    },
    personas: values.personas,
    ...(values['call-home'] && {
      callHome: [
        '--call-home',
        '--streams-per-connection',
        String(number('streams-per-connection', 100, 50)),
      ],
    }),
    ...(values.simulators !== undefined && { simulators: number('simulators', 64, 1) }),
    ...(values.members !== undefined && { members: number('members', 16, 1) }),
    ...(values.profile !== undefined && { profileDirectory: values.profile }),
    ...(values.against !== undefined && { against: resolve(values.against) }),
    ...(values['without-streams'] && { withoutStreams: true }),
    ...(values['without-keys'] && { withoutKeys: true }),
    rounds: number('rounds', 100, 3),
    outageMs: duration('outage'),
    steadyMs: duration('steady', measure && defaultSteady[measure]),
    restMs: duration('rest', '2m'),
    longRestMs: duration('long-rest', '0s'),
    warmNodes: number('warm', 50_000, 0),
    sizes: sizes.flatMap((size) => size ?? []),
    json: values.json,
    keep: values.keep,
  };
  if (parseDuration(values.pace ?? '') !== undefined && options.fleet.paceMs < 1_000)
    problems.push(`--pace ${values.pace}: expected at least 1s`);
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
  return options;
}

/** Flags that apply only to some benchmarks. The other benchmarks reject them instead of ignoring them. */
const benchmarksByFlag: Readonly<Record<string, readonly BenchmarkName[]>> = {
  nodes: [
    'bare',
    'provision',
    'watch',
    'subscribers',
    'overload',
    'cluster',
    'site',
    'cost',
    'fleet',
    'streams',
  ],
  rounds: [
    'bare',
    'provision',
    'helper',
    'watch',
    'subscribers',
    'cluster',
    'site',
    'cost',
    'startup',
    'streams',
  ],
  sizes: ['watch', 'subscribers', 'registry', 'growth', 'scale', 'dashboard'],
  outage: ['overload'],
  steady: ['overload', 'fleet', 'agent', 'streams'],
  pace: ['growth', 'fleet', 'agent', 'streams'],
  rest: ['growth'],
  'long-rest': ['growth'],
  warm: ['growth'],
  personas: ['provision'],
  'call-home': ['provision'],
  simulators: ['site', 'fleet', 'streams'],
  profile: ['site'],
  members: ['scale'],
  against: ['site', 'cost', 'fleet', 'scale', 'startup', 'agent', 'streams'],
  'without-streams': ['site', 'cost', 'streams'],
  'without-keys': ['site'],
};

function unsupportedFlags(measure: BenchmarkName, values: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(benchmarksByFlag).flatMap(([flag, benchmarks]) =>
    values[flag] === undefined || benchmarks.includes(measure)
      ? []
      : [`--${flag}: ${measure} does not support this option; it applies to ${benchmarks.join(', ')}`],
  );
}

function validatePersonas(text: string): string[] {
  try {
    parseWeights(text);
    return [];
  } catch (error) {
    return [`--personas ${error instanceof Error ? error.message : String(error)}`];
  }
}

function read(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        nodes: { type: 'string' },
        members: { type: 'string' },
        within: { type: 'string' },
        workers: { type: 'string' },
        helper: { type: 'string' },
        tls: { type: 'string', default: 'required' },
        features: { type: 'string', default: 'none' },
        groups: { type: 'string' },
        pace: { type: 'string' },
        rest: { type: 'string' },
        'long-rest': { type: 'string' },
        warm: { type: 'string' },
        personas: { type: 'string' },
        'call-home': { type: 'boolean' },
        'streams-per-connection': { type: 'string' },
        simulators: { type: 'string' },
        profile: { type: 'string' },
        against: { type: 'string' },
        'without-streams': { type: 'boolean' },
        'without-keys': { type: 'boolean' },
        rounds: { type: 'string' },
        outage: { type: 'string' },
        steady: { type: 'string' },
        sizes: { type: 'string' },
        json: { type: 'boolean', default: false },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    });
  } catch (error) {
    throw usageErrorOf(error);
  }
}

function parseCount(text: string, max: number): number | undefined {
  const count = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  return count >= 1 && count <= max ? count : undefined;
}

function parseDuration(text: string): number | undefined {
  try {
    return Math.max(0, durationMs(text));
  } catch {
    return undefined;
  }
}
