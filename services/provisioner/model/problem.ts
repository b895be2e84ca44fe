// Defines a problem of the site: a condition that lasts until an operator or a dependency ends it.

/** In ascending order. */
export const severities = ['WARNING', 'URGENT', 'CRITICAL'] as const;

export interface SiteProblem {
  /** Stable. Another member's release may know more kinds than this one. */
  readonly kind: string;
  /** The affected setting, file or service. */
  readonly subject: string;
  readonly severity: (typeof severities)[number];
  readonly message: string;
  readonly advice: string;
  /** The number of affected nodes. Undefined if the problem does not concern individual nodes. */
  readonly affected?: number;
}

/** Identifies a problem across members, restarts, and changes of its message and severity. */
export function problemKey({ kind, subject }: Partial<Pick<SiteProblem, 'kind' | 'subject'>>): string {
  return `${kind} ${subject}`;
}

/** Sorts the most severe problem first. */
export function bySeverity(a: { readonly severity: string }, b: { readonly severity: string }): number {
  const order: readonly string[] = severities;
  return order.indexOf(b.severity) - order.indexOf(a.severity);
}
