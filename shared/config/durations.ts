// Parses and formats durations such as `30s`, `1m30s` and `7d`. Parsing is exact to the nanosecond.

/** Thrown for an invalid duration. The message describes the expected format. */
export class DurationError extends Error {
  readonly reason: 'SYNTAX' | 'TOO_LONG';

  constructor(reason: 'SYNTAX' | 'TOO_LONG', message: string) {
    super(message);
    this.name = 'DurationError';
    this.reason = reason;
  }
}

const second = 1_000_000_000n;
const day = 86_400n * second;

const nanosecondsPer: ReadonlyMap<string, bigint> = new Map([
  ['ns', 1n],
  ['us', 1_000n],
  ['\u00b5s', 1_000n],
  ['\u03bcs', 1_000n],
  ['ms', 1_000_000n],
  ['s', second],
  ['S', second],
  ['m', 60n * second],
  ['h', 3_600n * second],
  ['H', 3_600n * second],
  ['d', day],
  ['D', day],
  ['w', 7n * day],
  ['W', 7n * day],
  ['M', 30n * day],
  ['y', 365n * day],
  ['Y', 365n * day],
]);

const maxNanoseconds = 2n ** 63n - 1n;
/** Helper replies also contain durations, so the length is limited to bound the parsing time. */
const maxTextLength = 1000;
const term = /(\d*)(?:\.(\d+))?(ns|us|\u00b5s|\u03bcs|ms|[sSmhHdDwWMyY])/y;

/**
 * Parses one or more number-unit pairs without separators. Surrounding whitespace is ignored. A number has
 * the form `1`, `1.5` or `.5`. Signs, exponents and numbers without a unit are rejected.
 *
 * @returns nanoseconds, from 0 to 2^63-1. Fractions are summed exactly, and the total is rounded down.
 * @throws DurationError
 */
export function parseDuration(text: string): bigint {
  const trimmed = text.trim();
  if (trimmed === '' || trimmed.length > maxTextLength) throw syntaxError(trimmed);
  const terms = parseTerms(trimmed);
  // Scale all terms to the same power of ten, so that only the sum is rounded.
  const digits = Math.max(...terms.map(({ fraction }) => fraction.length));
  let scaled = 0n;
  for (const { whole, fraction, unit } of terms) {
    scaled += BigInt(whole + fraction.padEnd(digits, '0')) * unit;
  }
  const nanoseconds = scaled / 10n ** BigInt(digits);
  if (nanoseconds > maxNanoseconds) {
    throw new DurationError(
      'TOO_LONG',
      `${quote(trimmed)} is too long: a duration is at most about 292 years`,
    );
  }
  return nanoseconds;
}

/**
 * Parses a duration like {@link parseDuration}.
 *
 * @returns whole milliseconds, rounded up so that a wait is never shorter than configured
 * @throws DurationError
 */
export function durationMs(text: string): number {
  return Number((parseDuration(text) + 999_999n) / 1_000_000n);
}

/** Returns a warning if the text uses `M`, which means months as in Choria but is often typed for minutes. */
export function monthWarning(text: string): string | undefined {
  if (!text.includes('M')) return undefined;
  try {
    const meaning = formatDuration(durationMs(text));
    const [typed, minutes] = [text.trim(), text.trim().replaceAll('M', 'm')];
    return `${typed} is ${meaning}, because M means months; write ${minutes} for minutes, or ${meaning} if you meant months`;
  } catch (error) {
    if (error instanceof DurationError) return undefined;
    throw error;
  }
}

/** Formats milliseconds in a form that {@link parseDuration} accepts: `1m30s`, `250ms`, `1d12h`. */
export function formatDuration(ms: number): string {
  if (!Number.isFinite(ms)) return 'forever';
  if (ms < 0) return `-${formatDuration(-ms)}`;
  if (ms < 1000) return ms === 0 ? '0s' : `${formatDecimal(ms)}ms`;
  const whole = Math.round(ms);
  const parts = [
    [Math.floor(whole / 86_400_000), 'd'],
    [Math.floor(whole / 3_600_000) % 24, 'h'],
    [Math.floor(whole / 60_000) % 60, 'm'],
    [(whole % 60_000) / 1000, 's'],
  ] as const;
  return parts
    .filter(([amount]) => amount > 0)
    .map(([amount, unit]) => `${amount}${unit}`)
    .join('');
}

interface Term {
  readonly whole: string;
  readonly fraction: string;
  readonly unit: bigint;
}

function parseTerms(text: string): Term[] {
  const terms: Term[] = [];
  const pattern = new RegExp(term);
  while (pattern.lastIndex < text.length) {
    const [, whole = '', fraction = '', unitName = ''] = pattern.exec(text) ?? [];
    const unit = nanosecondsPer.get(unitName);
    if (unit === undefined || whole + fraction === '') throw syntaxError(text);
    terms.push({ whole, fraction, unit });
  }
  return terms;
}

function syntaxError(text: string): DurationError {
  const hint = /^\d+(\.\d+)?$/.test(text)
    ? ` (a number alone has no unit: ${quote(`${text}s`)} is seconds)`
    : '';
  return new DurationError(
    'SYNTAX',
    `expected a duration such as 30s, 1m30s or 7d, got ${quote(text)}${hint}`,
  );
}

function quote(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text);
}

/** Formats a number with at most three decimal places and no exponent. */
function formatDecimal(value: number): string {
  return String(Number(Math.max(value, 0.001).toFixed(3)));
}
