// Defines the result of a run that a previous provisioner process started.

/** A run found in the event log. */
export type PastRun =
  | { readonly confirmed: true }
  | {
      readonly confirmed: false;
      /** Unix milliseconds. */
      readonly endedAt: number;
      /** Hex; empty if the run did not reach Configure. */
      readonly configurationDigest: string;
    };
