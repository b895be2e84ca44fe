// The result of verifying an event log.

export type InspectionResult =
  /** The log can be used. `damaged` has the sequence numbers of the events that are damaged. */
  | { readonly kind: 'SOUND'; readonly damaged?: readonly number[] }
  /** Another process has it open. */
  | { readonly kind: 'TAKEN' }
  /** It is intact, but belongs to another site or version. */
  | { readonly kind: 'FOREIGN'; readonly why: string }
  | { readonly kind: 'UNUSABLE'; readonly why: string };

/** The child's exit code if reading failed with an error that is neither a system error nor proof of corruption. */
export const readFailedExitCode = 65;
