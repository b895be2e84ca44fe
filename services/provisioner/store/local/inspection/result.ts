// The result of verifying an event log.

export type InspectionResult =
  | { readonly kind: 'SOUND' }
  /** Another process has it open. */
  | { readonly kind: 'TAKEN' }
  | { readonly kind: 'UNUSABLE'; readonly why: string };
