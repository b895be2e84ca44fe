// A typed wrapper around prom-client that initialises every known series to zero.

import * as prometheus from 'prom-client';
import { droppedLogLines } from './log-writer.ts';
import { combinations, type LabelSet, type Labels } from './metric-labels.ts';
import { productVersion } from './version.ts';

export interface Counter {
  inc(by?: number): void;
}

export interface LabelledCounter<Set> {
  inc(labels: Set, by?: number): void;
}

export interface Gauge {
  set(value: number): void;
}

export interface LabelledGauge<Set> {
  set(labels: Set, value: number): void;
}

export interface Histogram {
  observe(value: number): void;
}

export interface LabelledHistogram<Set> {
  observe(labels: Set, value: number): void;
}

/** The manual is generated from the source, so write both as string literals in the registering call. */
interface Description {
  /** The prefix `slipway_SERVICE_` is added automatically. */
  readonly name: string;
  readonly help: string;
}

interface Labelled<L extends Labels> {
  /** The known values of each label. Every combination starts at zero. */
  readonly labels: L;
  /** Initialises only these combinations. Use it if some cannot occur. */
  readonly only?: readonly LabelSet<L>[];
}

interface Buckets {
  /** Bucket upper bounds. The default suits durations in seconds, from 5 ms to 10 s. */
  readonly buckets?: readonly number[];
}

interface Read<Reading> {
  /** Supplies the value on each scrape, instead of `set` or `inc`. A counter's value must never decrease. */
  readonly read?: Reading;
}

/** Sets the series of a labelled gauge. Known series that it does not set are zero. */
type ReadLabelled<Set> = (set: (labels: Set, value: number) => void) => void;

interface MetricsOptions {
  readonly site: string;
  readonly service: string;
  /** Default true. The collectors cannot be stopped, so a process that creates many registries turns them off. */
  readonly processMetrics?: boolean;
}

/** One service's registry. It includes process metrics and build_info, and adds a `site` label to every metric. */
export class Metrics {
  readonly registry = new prometheus.Registry();
  readonly #prefix: string;

  constructor(options: MetricsOptions) {
    this.#prefix = `slipway_${options.service.replaceAll('-', '_')}_`;
    this.registry.setDefaultLabels({ site: options.site });
    if (options.processMetrics ?? true) prometheus.collectDefaultMetrics({ register: this.registry });
    new prometheus.Gauge({
      name: 'slipway_build_info',
      help: 'The version of Slipway and of Node.js; always 1.',
      labelNames: ['version', 'node'],
      registers: [this.registry],
    }).set({ version: productVersion(), node: process.version }, 1);
    new prometheus.Counter({
      name: 'slipway_log_lines_dropped_total',
      help: 'Log lines dropped because the log could not be written.',
      registers: [this.registry],
      collect() {
        this.reset();
        this.inc(droppedLogLines());
      },
    });
  }

  /** Registers a counter. Its name should end in `_total`. */
  counter<const L extends Labels>(options: Description & Labelled<L>): LabelledCounter<LabelSet<L>>;
  counter(options: Description & Read<() => number>): Counter;
  counter(
    options: Description & Partial<Labelled<Labels>> & Read<() => number>,
  ): Counter | LabelledCounter<LabelSet<Labels>> {
    const { read } = options;
    const counter: prometheus.Counter = new prometheus.Counter({
      ...this.#configuration(options),
      ...(read !== undefined && {
        collect: () => {
          counter.reset();
          counter.inc(read());
        },
      }),
    });
    for (const set of seriesOf(options)) counter.inc(set, 0);
    return counter;
  }

  /** Registers a gauge. */
  gauge<const L extends Labels>(
    options: Description & Labelled<L> & Read<ReadLabelled<LabelSet<L>>>,
  ): LabelledGauge<LabelSet<L>>;
  gauge(options: Description & Read<() => number>): Gauge;
  gauge(
    options: Description &
      Partial<Labelled<Labels>> &
      Read<(set: (labels: LabelSet<Labels>, value: number) => void) => unknown>,
  ): Gauge | LabelledGauge<LabelSet<Labels>> {
    const { read } = options;
    const gauge: prometheus.Gauge = new prometheus.Gauge({
      ...this.#configuration(options),
      ...(read !== undefined && { collect: () => collect(read) }),
    });
    const zero = () => {
      for (const set of seriesOf(options)) gauge.set(set, 0);
    };
    const collect = (reading: typeof read & {}) => {
      gauge.reset();
      zero();
      const value = reading((labels, set) => gauge.set(labels, set));
      if (typeof value === 'number') gauge.set(value);
    };
    zero();
    return gauge;
  }

  /** Registers a histogram. */
  histogram<const L extends Labels>(
    options: Description & Labelled<L> & Buckets,
  ): LabelledHistogram<LabelSet<L>>;
  histogram(options: Description & Buckets): Histogram;
  histogram(
    options: Description & Partial<Labelled<Labels>> & Buckets,
  ): Histogram | LabelledHistogram<LabelSet<Labels>> {
    const histogram = new prometheus.Histogram({
      ...this.#configuration(options),
      ...(options.buckets !== undefined && { buckets: [...options.buckets] }),
    });
    for (const set of seriesOf(options)) histogram.zero(set);
    return histogram;
  }

  #configuration({ name, help, labels = {} }: Description & Partial<Labelled<Labels>>) {
    return {
      name: this.#prefix + name,
      help,
      labelNames: Object.keys(labels),
      registers: [this.registry],
    };
  }
}

/** Returns the series to initialise. prom-client initialises a metric without labels itself. */
function seriesOf({ labels, only }: Partial<Labelled<Labels>>): readonly LabelSet<Labels>[] {
  return only ?? (labels === undefined ? [] : combinations(labels));
}
