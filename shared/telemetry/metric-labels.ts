// Metric labels with known values, so that every series can start at zero. Prometheus's rate() misses the first
// event of a series that only appears with that event.

/** Maps each label to its known values, or to {@link anyValue}. */
export type Labels = Readonly<Record<string, readonly string[]>>;

/** One value for each label. */
export type LabelSet<L extends Labels> = { readonly [Name in keyof L]: L[Name][number] };

/** Marks a label whose values are not known in advance. Its series appear on first use. */
export const anyValue: readonly string[] = [];

/** Returns every combination of label values. The result is empty if a label has no known values. */
export function combinations<L extends Labels>(labels: L): LabelSet<L>[] {
  const sets = Object.entries(labels).reduce<Record<string, string>[]>(
    (partial, [name, values]) => partial.flatMap((set) => values.map((value) => ({ ...set, [name]: value }))),
    [{}],
  );
  return sets as LabelSet<L>[];
}
