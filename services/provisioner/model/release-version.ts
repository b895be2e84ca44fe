// Compares release versions by RPM's rules: epoch:version-release, with tilde and caret.

/** Maximum length of a version from a node or the helper. Versions appear in events and lists. */
export const maxVersionLength = 256;

/**
 * Compares two versions like librpm 4.18, in linear time. Returns -1 if `a` is older and 1 if it is newer.
 */
export function compareReleases(a: string, b: string): -1 | 0 | 1 {
  const one = parse(a);
  const other = parse(b);
  return (
    compareLabels(one.epoch, other.epoch) ||
    compareLabels(one.version, other.version) ||
    compareRevisions(one.revision, other.revision)
  );
}

/** Returns true if two versions are equivalent, such as `1.0` and `0:1.00`. */
export function isSameRelease(a: string, b: string): boolean {
  return compareReleases(a, b) === 0;
}

interface ReleaseVersion {
  readonly epoch: string;
  readonly version: string;
  /** RPM's "release": the part after the last hyphen. Undefined if there is no hyphen. */
  readonly revision: string | undefined;
}

/** The text before the first colon is an epoch only if it is all digits or empty. The default epoch is 0. */
function parse(text: string): ReleaseVersion {
  const epoch = /^[0-9]*(?=:)/.exec(text)?.[0];
  const rest = epoch === undefined ? text : text.slice(epoch.length + 1);
  const hyphen = rest.lastIndexOf('-');
  return {
    epoch: epoch || '0',
    version: hyphen < 0 ? rest : rest.slice(0, hyphen),
    revision: hyphen < 0 ? undefined : rest.slice(hyphen + 1),
  };
}

/** A missing revision sorts before every other, even an empty one. */
function compareRevisions(a: string | undefined, b: string | undefined): -1 | 0 | 1 {
  if (a === undefined || b === undefined) return compare(Number(a !== undefined), Number(b !== undefined));
  return compareLabels(a, b);
}

/**
 * Segment kinds in sort order. All other characters, including non-ASCII ones, are separators. A tilde sorts
 * before the end (1.0~rc1 < 1.0), a caret just after it (1.0 < 1.0^git1 < 1.0.1), and a word before a number.
 */
const ranks = { TILDE: 0, END: 1, CARET: 2, WORD: 3, NUMBER: 4 } as const;

interface Segment {
  readonly rank: (typeof ranks)[keyof typeof ranks];
  /** Numbers have no leading zeros. */
  readonly text: string;
}

function compareLabels(a: string, b: string): -1 | 0 | 1 {
  const ours = segmentsOf(a);
  const theirs = segmentsOf(b);
  for (;;) {
    const one = ours.next().value;
    const other = theirs.next().value;
    const order = compareSegments(one, other);
    if (order !== 0 || one.rank === ranks.END) return order;
  }
}

function compareSegments(one: Segment, other: Segment): -1 | 0 | 1 {
  if (one.rank !== other.rank) return compare(one.rank, other.rank);
  // Numbers are compared as text, because long ones would lose precision if parsed.
  if (one.rank === ranks.NUMBER && one.text.length !== other.text.length) {
    return compare(one.text.length, other.text.length);
  }
  return compare(one.text, other.text);
}

/** Yields the label's segments, then END indefinitely. */
function* segmentsOf(label: string): Generator<Segment, never, void> {
  for (const [text] of label.matchAll(/~|\^|[A-Za-z]+|[0-9]+/g)) yield toSegment(text);
  for (;;) yield { rank: ranks.END, text: '' };
}

function toSegment(text: string): Segment {
  if (text === '~') return { rank: ranks.TILDE, text };
  if (text === '^') return { rank: ranks.CARET, text };
  return /^[0-9]/.test(text)
    ? { rank: ranks.NUMBER, text: text.replace(/^0+/, '') }
    : { rank: ranks.WORD, text };
}

/** Compares strings by code unit, regardless of locale. */
function compare<T extends number | string>(a: T, b: T): -1 | 0 | 1 {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
