// A sample: named figures for both services at one moment. Figures that were unavailable are omitted.

export interface Sample {
  /** Time since the start of the test. */
  readonly atMs: number;
  readonly figures: Figures;
}

export type Figures = Readonly<Record<string, number>>;

/** Formats a sample as one line of flat JSON. */
export function formatSample({ atMs, figures }: Sample, time: Date): string {
  const kept = Object.entries(figures).map(([name, value]) => [name, Math.round(value * 1000) / 1000]);
  return `${JSON.stringify({ time, seconds: Math.round(atMs / 1000), ...Object.fromEntries(kept) })}\n`;
}
