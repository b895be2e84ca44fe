// Finds "did you mean" suggestions by edit distance.

/** The maximum edit distance for a name of any length. A distant suggestion is worse than none. */
const maxDistance = 5;

/**
 * Returns the candidate closest to `name`, ignoring case and treating `.`, `-` and `_` as equal. An edit is
 * an insertion, deletion, substitution or swap of adjacent characters.
 *
 * @returns undefined if no candidate is close enough. Names under six characters allow one edit. Longer names
 *   allow one edit per four characters, but at least two.
 */
export function nearest(name: string, candidates: Iterable<string>): string | undefined {
  const normalized = normalize(name);
  let best: string | undefined;
  let bestDistance = allowedDistance(normalized.length) + 1;
  for (const candidate of candidates) {
    const edits = distance(normalized, normalize(candidate), bestDistance);
    if (edits < bestDistance) {
      best = candidate;
      bestDistance = edits;
    }
  }
  return best;
}

/** Returns the message suffix `; did you mean x?`, or an empty string. */
export function suggestion(name: string, candidates: Iterable<string>): string {
  const found = nearest(name, candidates);
  return found === undefined ? '' : `; did you mean ${found}?`;
}

function normalize(name: string): string {
  return name.toLowerCase().replaceAll(/[.-]/g, '_');
}

function allowedDistance(length: number): number {
  return length < 6 ? 1 : Math.min(Math.max(Math.floor(length / 4), 2), maxDistance);
}

/** Returns the optimal string alignment distance, or `limit` if the lengths differ by at least that much. */
function distance(from: string, to: string, limit: number): number {
  if (Math.abs(from.length - to.length) >= limit) return limit;
  let secondLastRow: number[] = [];
  let lastRow = Array.from({ length: to.length + 1 }, (_, index) => index);
  for (let row = 1; row <= from.length; row++) {
    const current = [row];
    for (let column = 1; column <= to.length; column++) {
      const same = from[row - 1] === to[column - 1];
      const swapped = row > 1 && from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      current.push(
        Math.min(
          (lastRow[column] ?? limit) + 1,
          (current[column - 1] ?? limit) + 1,
          (lastRow[column - 1] ?? limit) + (same ? 0 : 1),
          swapped ? (secondLastRow[column - 2] ?? limit) + 1 : limit,
        ),
      );
    }
    secondLastRow = lastRow;
    lastRow = current;
  }
  return lastRow[to.length] ?? limit;
}
