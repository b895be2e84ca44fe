// Applies the rules to a soak test's samples and formats the verdicts.

import { rounded } from '../../statistics.ts';
import type { Sample } from '../samples/sample.ts';
import { checkFlatness, type Finding } from './flatness.ts';
import type { Rule } from './rules.ts';

export interface RuleResult extends Finding {
  readonly rule: Rule;
}

/** @param durationMs the time that the test actually ran */
export function verdictsOf(
  samples: readonly Sample[],
  durationMs: number,
  rules: readonly Rule[],
): RuleResult[] {
  return rules.map((rule) => {
    const readings = samples.flatMap(({ atMs, figures: { [rule.figure]: value } }) =>
      value === undefined || Number.isNaN(value) ? [] : [{ atMs, value }],
    );
    return { rule, ...checkFlatness(readings, durationMs, rule) };
  });
}

/** Returns true if every verdict is FLAT. */
export function isFlat(results: readonly RuleResult[]): boolean {
  return results.every(({ verdict }) => verdict === 'FLAT');
}

/** Formats one row per figure: the two quarters' medians, the limit and the verdict. */
export function formatTable(results: readonly RuleResult[]): string {
  const rows = [
    ['', '2nd quarter', 'last quarter', 'tolerated', 'verdict'],
    ...results.map(({ rule: { figure, worse }, second, last, bound, verdict }) => [
      figure,
      formatValue(second),
      formatValue(last),
      `${worse === 'RISES' ? '<=' : '>='} ${formatValue(bound)}`,
      verdict,
    ]),
  ];
  const width = (at: number) => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  return rows
    .map((row) => row.map((cell, at) => (at === 0 ? cell.padEnd(width(at)) : cell.padStart(width(at)))))
    .map((cells) => `${cells.join('  ')}\n`)
    .join('');
}

function formatValue(value: number): string {
  return Number.isNaN(value) ? '-' : String(rounded(value));
}
