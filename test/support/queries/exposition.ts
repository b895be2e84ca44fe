// Parses the Prometheus text format and evaluates selectors against it.

import type { Matcher, Selector } from './promql.ts';

export interface Series {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export interface Exposition {
  /** Metric types, keyed by the names in the `# TYPE` lines. */
  readonly types: ReadonlyMap<string, string>;
  readonly series: readonly Series[];
}

/** @param added labels that Prometheus would put on every series, such as `job` */
export function readExposition(text: string, added: Readonly<Record<string, string>> = {}): Exposition {
  const types = new Map<string, string>();
  const series: Series[] = [];
  for (const line of text.split('\n').filter((line) => line !== '')) {
    const [, name, type] = /^# TYPE (\S+) (\S+)$/.exec(line) ?? [];
    if (name !== undefined && type !== undefined) types.set(name, type);
    if (!line.startsWith('#')) series.push(readSeries(line, added));
  }
  return { types, series };
}

/** Returns the series that match a selector. */
export function selectedFrom(series: readonly Series[], { metric, matchers }: Selector): Series[] {
  return series.filter(
    ({ name, labels }) => name === metric && matchers.every((one) => matches(labels, one)),
  );
}

/** Returns the metric name of a series. Strips the `_bucket`, `_sum` and `_count` suffixes of histograms. */
export function metricOf(name: string, types: Exposition['types']): string {
  if (types.has(name)) return name;
  return name.replace(/_(bucket|sum|count)$/, '');
}

function readSeries(line: string, added: Readonly<Record<string, string>>): Series {
  const [, name, labels = '', value] = /^([\w:]+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
  if (name === undefined || value === undefined) throw new Error(`invalid series line: ${line}`);
  const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(([, label, of]) => [label, of]);
  return { name, labels: { ...Object.fromEntries(pairs), ...added }, value: numberOf(value) };
}

function numberOf(text: string): number {
  return Number(text.replace('Inf', 'Infinity'));
}

function matches(labels: Series['labels'], { label, operator, value }: Matcher): boolean {
  const actual = labels[label] ?? '';
  switch (operator) {
    case '=':
      return actual === value;
    case '!=':
      return actual !== value;
    case '=~':
      return new RegExp(`^(?:${value})$`).test(actual);
    case '!~':
      return !new RegExp(`^(?:${value})$`).test(actual);
  }
}
