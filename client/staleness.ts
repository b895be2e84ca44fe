// Describes a response whose node records may be out of date.

interface MaybeStale {
  readonly whyStale?: string;
  readonly plan?: MaybeStale;
}

/** Returns undefined unless the response, or the plan that it contains, sets `why_stale`. */
export function stalenessOf(response: unknown): string | undefined {
  const { plan, whyStale = plan?.whyStale } = response as MaybeStale;
  return whyStale && `some node records may be out of date or missing: ${whyStale}`;
}
