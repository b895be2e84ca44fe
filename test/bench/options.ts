// The benchmarks' command line.

import { parseArgs } from 'node:util';
import { parseWeights } from '../../services/mock-node/personas/weights.js';
import { durationMs } from '../../shared/config/durations.js';
import { areValidGroups } from '../../shared/tls/groups.js';
import { UsageError, usageErrorOf } from './command-line.js';
import { type HelperKind, helperKinds } from './fleet/helper.js';

export const measureNames = [
  'bare',
  'provision',
  'helper',
  'watch',
  'subscribers',
  'registry',
  'growth',
  'overload',
] as const;

export type MeasureName = (typeof measureNames)[number];

/** What a fleet is like, on both sides that are compared. */
export interface FleetOptions {
  readonly nodes: number;
  /** All nodes start within it: milliseconds. */
  readonly withinMs: number;
  /** How often nodes report: milliseconds. Within the usual hour they only say that they are there, stop, and came up. */
  readonly paceMs: number;
  /** Nodes that are worked on at once. */
  readonly workers: number;
  readonly helper: HelperKind;
  readonly tls: boolean;
  /** As `tls.groups` of the services has them; empty: the system's. */
  readonly groups: readonly string[];
  readonly features: { readonly jwt: boolean; readonly ed25519: boolean };
}

export interface BenchOptions {
  readonly measure: MeasureName;
  readonly fleet: FleetOptions;
  /** As the mock node's flag has it; undefined: all nodes are healthy. */
  readonly personas: string | undefined;
  /** How often each side is measured. */
  readonly rounds: number;
  /** How long a service is away, and how long a fleet is looked at once it is known: milliseconds. */
  readonly outageMs: number;
  readonly steadyMs: number;
  /** How long after the last host was held growth looks at memory again: milliseconds. */
  readonly restMs: number;
  /** And at that of the last fleet once more, where this is longer. */
  readonly longRestMs: number;
  /** Nodes that growth has the services bring into service before each fleet that it measures. */
  readonly warmNodes: number;
  /** Of fleets or crowds, one after the other; empty: those that the measure has by default. */
  readonly sizes: readonly number[];
  /** One JSON object on standard output, all else on standard error. */
  readonly json: boolean;
  /** The folder with configuration, logs and data stays. */
  readonly keep: boolean;
}

export const usage = `usage: npm run bench -- MEASURE [options]

  bare         grpc-js alone makes the calls of a run on each node of a swarm
  provision    discovery and provisioner on such a swarm, alternating with bare
  helper       helpers as the provisioner runs them, alternating with the same programs alone,
               and with 600 MiB held by whoever asks
  watch        events to 1, 10, 100 and 500 subscribers, a tenth of which never read; then subscribers
  subscribers  provision without and with 100 subscribers, a tenth of which never read, in turns
  registry     reports that discovery takes, and its memory, with 1000, 10000 and 50000 nodes
  growth       provision alone with 1000, 5000, 20000 and 50000 nodes
  overload     nodes that all report at once, and again after discovery and provisioner were away

  --nodes N            nodes of the swarm (3000)
  --within DURATION    all of them start within it (1s; growth: the largest fleet within 1m, all at its rate)
  --workers N          nodes that are worked on at once (64)
  --helper KIND        ${helperKinds.join(', ')}
                       (exec-sh; growth: persistent-python)
  --tls MODE           required or insecure (required)
  --groups LIST        by which TLS agrees on keys, as tls.groups, such as X25519 (the system's)
  --features LIST      none, or of jwt and ed25519, with commas between them (none)
  --personas LIST      as the mock node's flag, for provision, which is then measured without bare
  --rounds N           how often each side is measured; the median counts (3)
  --outage DURATION    how long discovery, and then the provisioner, is away, for overload (30s)
  --steady DURATION    how long overload looks at a fleet that is known (30s)
  --rest DURATION      how long after the last host was held growth looks at memory again (2m)
  --long-rest DURATION and at that of the last fleet once more (not at all)
  --pace DURATION      report_interval in growth; discovery keeps a node for three times as long (1h)
  --warm N             other nodes that come before each fleet of growth, so that its cost is that of warm code (none)
  --sizes LIST         numbers of nodes or subscribers, with commas, for watch, subscribers, registry and growth
  --json               prints one JSON object on standard output, and all else on standard error
  --keep               keeps the folder with configuration, logs and data
  --help               prints this
`;

/** Where nothing else is said: as docs/performance.md advises for a fleet of that size. */
const smallFleet = { within: '1s', helper: 'exec-sh' } as const;
const largeFleet = { within: '1m', helper: 'persistent-python' } as const;

/**
 * @param args the arguments after the program's name
 * @returns undefined where --help was asked for
 * @throws UsageError
 */
export function parseBenchOptions(args: readonly string[]): BenchOptions | undefined {
  const { values, positionals } = read(args);
  if (values.help) return undefined;
  const problems: string[] = [];
  const take = <T>(what: string, value: T | undefined, expected: string, otherwise: T): T => {
    if (value === undefined) problems.push(`${what}: expected ${expected}`);
    return value ?? otherwise;
  };
  const number = (flag: 'nodes' | 'workers' | 'rounds' | 'warm', most: number, otherwise: number) => {
    const text = values[flag];
    if (text === undefined) return otherwise;
    return take(`--${flag} ${text}`, countOf(text, most), `a whole number from 1 to ${most}`, otherwise);
  };
  const span = (flag: 'within' | 'outage' | 'steady' | 'rest' | 'long-rest' | 'pace', otherwise = '30s') => {
    const text = values[flag] ?? otherwise;
    return take(`--${flag} ${text}`, spanOf(text), 'a duration such as 1s', 0);
  };

  const measure = measureNames.find((name) => name === positionals[0]);
  if (positionals.length > 1)
    problems.push(`${positionals.slice(1).join(' ')}: only one measure is expected`);
  const features = values.features === 'none' ? [] : values.features.split(',');
  if (features.some((name) => name !== 'jwt' && name !== 'ed25519')) {
    problems.push(`--features ${values.features}: expected none, or of jwt and ed25519`);
  }
  if (values.tls !== 'required' && values.tls !== 'insecure') {
    problems.push(`--tls ${values.tls}: expected required or insecure`);
  }
  const groups = values.groups?.split(',') ?? [];
  if (!areValidGroups(groups))
    problems.push(`--groups ${values.groups}: expected groups such as X25519,P-256`);
  const sizes =
    values.sizes === undefined ? [] : values.sizes.split(',').map((text) => countOf(text, 200_000));
  if (sizes.includes(undefined))
    problems.push(`--sizes ${values.sizes}: expected numbers from 1 to 200000, with commas between them`);
  if (measure !== undefined) problems.push(...without(measure, values));
  if (values.personas !== undefined) problems.push(...problemOfPersonas(values.personas));
  const usual = measure === 'growth' ? largeFleet : smallFleet;
  const helper = helperKinds.find((kind) => kind === (values.helper ?? usual.helper));
  const options: BenchOptions = {
    measure: take(positionals[0] ?? 'the measure', measure, `one of ${measureNames.join(', ')}`, 'bare'),
    fleet: {
      nodes: number('nodes', 200_000, 3_000),
      withinMs: span('within', usual.within),
      paceMs: span('pace', '1h'),
      workers: number('workers', 10_000, 64),
      helper: take(`--helper ${values.helper}`, helper, `one of ${helperKinds.join(', ')}`, 'exec-sh'),
      tls: values.tls === 'required',
      groups,
      // The one turns the other on, as in the provisioner.
      features: { jwt: features.length > 0, ed25519: features.includes('ed25519') },
    },
    personas: values.personas,
    rounds: number('rounds', 100, 3),
    outageMs: span('outage'),
    steadyMs: span('steady'),
    restMs: span('rest', '2m'),
    longRestMs: span('long-rest', '0s'),
    warmNodes: number('warm', 50_000, 0),
    sizes: sizes.flatMap((size) => size ?? []),
    json: values.json,
    keep: values.keep,
  };
  if (spanOf(values.pace ?? '') !== undefined && options.fleet.paceMs < 1_000)
    problems.push(`--pace ${values.pace}: expected at least 1s`);
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
  return options;
}

/** What some measures alone go by: what the others would go without looking at is said. */
const measuresOf: Readonly<Record<string, readonly MeasureName[]>> = {
  nodes: ['bare', 'provision', 'watch', 'subscribers', 'overload'],
  rounds: ['bare', 'provision', 'helper', 'watch', 'subscribers'],
  sizes: ['watch', 'subscribers', 'registry', 'growth'],
  outage: ['overload'],
  steady: ['overload'],
  pace: ['growth'],
  rest: ['growth'],
  'long-rest': ['growth'],
  warm: ['growth'],
  personas: ['provision'],
};

function without(measure: MeasureName, values: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(measuresOf).flatMap(([flag, measures]) =>
    values[flag] === undefined || measures.includes(measure)
      ? []
      : [`--${flag}: ${measure} has no such option; it is for ${measures.join(', ')}`],
  );
}

function problemOfPersonas(text: string): string[] {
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

function countOf(text: string, most: number): number | undefined {
  const count = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  return count >= 1 && count <= most ? count : undefined;
}

function spanOf(text: string): number | undefined {
  try {
    return Math.max(0, durationMs(text));
  } catch {
    return undefined;
  }
}
