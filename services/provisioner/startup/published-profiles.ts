// Opens the profiles of a site that publishes them, and builds the publisher.

import type { Clock } from '../../../shared/async/clock.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { Publishing } from '../api/revision-service.js';
import { PublishedOrigin } from '../changes/revisions/published-origin.js';
import { Publisher, type PublisherOptions } from '../changes/revisions/publisher.js';
import { RevisionStore } from '../changes/revisions/revision-store.js';
import type { ProvisionerConfig } from '../config.js';
import { ProfileSource } from '../configuration/profiles/profile-source.js';
import { siteFeatures } from '../configuration/profiles/warnings.js';
import type { KeyedStore } from '../store/keyed-store.js';

export interface PublishedSite {
  readonly keyedStore: KeyedStore;
  readonly logId: () => string;
  readonly clock: Clock;
  readonly log: Logger;
}

type PublisherParts = Omit<
  PublisherOptions,
  'store' | 'profiles' | 'features' | 'secretsDirectory' | 'memberName' | keyof PublishedSite
>;

export interface PublishedProfiles {
  /** It has no revision until it is refreshed. */
  readonly profiles: ProfileSource;
  startPublishing(parts: PublisherParts): Publishing;
}

/** Does no I/O. */
export async function openPublishedProfiles(
  config: ProvisionerConfig,
  { keyedStore, ...site }: PublishedSite,
): Promise<PublishedProfiles> {
  const store = new RevisionStore(keyedStore);
  const common = { ...site, store, features: siteFeatures(config), secretsDirectory: config.secrets_dir };
  const profiles = await ProfileSource.from(new PublishedOrigin(common), common);
  const memberName = config.member?.name;
  return {
    profiles,
    startPublishing: (parts) => ({
      store,
      publisher: new Publisher({ ...parts, ...common, profiles, memberName }),
    }),
  };
}
