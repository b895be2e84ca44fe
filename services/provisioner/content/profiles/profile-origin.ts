// Defines where a ProfileSource gets its profiles from.

import type { LoadedProfiles } from './load.ts';
import type { ProfileSize } from './sizes.ts';

export interface PublicationStatus {
  readonly publishedBy: string;
  /** The latest publication's revision, and the ID of its change. */
  readonly latest?: { readonly revision: string; readonly change: string } | undefined;
  /** True if the store was restored since the revision was published. */
  readonly isRestored: boolean;
}

export interface ProfileOrigin {
  /** Set if the profiles are published. */
  readonly publication?: PublicationStatus;
  /** The sizes to which this origin has its own limits. */
  readonly sizes?: readonly ProfileSize[];
  /** The last valid set, without the values of its secrets. It is the same object until the set or a stored secret changes. */
  readonly current: LoadedProfiles;
  /** Why the origin's latest profiles are not in use, or undefined if they are. */
  readonly problem: string | undefined;
  /** Checks for a change once. Calls never overlap. Never rejects. */
  poll(): Promise<void>;
  /** Returns true if a recent change is neither in `current` nor rejected. Never rejects. */
  hasChanged(): Promise<boolean>;
}
