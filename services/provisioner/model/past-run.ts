// Defines the result of a run that a previous provisioner process started.

/** What is known of a run of an earlier life of this process. */
export type PastRun =
  | { readonly confirmed: true }
  | {
      readonly confirmed: false;
      /** Unix milliseconds. */
      readonly endedAt: number;
      /** Hex; empty where the run did not come to Configure. */
      readonly configurationDigest: string;
    };
