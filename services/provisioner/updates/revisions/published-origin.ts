// Follows the current revision and the secrets in the store, as the origin of a member's profiles.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { ConfigError } from '../../../../shared/config-error.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { shortRevision } from '../../../../shared/model/profiles-revision.ts';
import { bundleSizes, loadBundle } from '../../content/profiles/bundle.ts';
import { describeLoadError } from '../../content/profiles/file-origin.ts';
import type { LoadedProfiles } from '../../content/profiles/load.ts';
import type { ProfileOrigin, PublicationStatus } from '../../content/profiles/profile-origin.ts';
import type { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import type { ProfileSize } from '../../content/profiles/sizes.ts';
import type { SiteFeatures } from '../../content/profiles/warnings.ts';
import { isRestoredSince } from '../../model/restored.ts';
import type { Runtime } from '../../model/runtime.ts';
import { DamagedRevisionError } from './archive.ts';
import type { History, Publication, RevisionStore } from './revision-store.ts';
import { changeIdOf } from './revision-store.ts';

export interface PublishedOriginOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly store: Pick<RevisionStore, 'history' | 'read'>;
  readonly secrets: Pick<SecretStore, 'version' | 'read'>;
  readonly features: SiteFeatures;
  /** The provisioner's own `secrets_dir`. */
  readonly secretsDirectory: string | undefined;
  readonly logId: () => string;
}

/** Requests that only read the records must not wait for a store that is down. */
const maxCheckMs = 500;

/** It has no revision until its first poll. */
export class PublishedOrigin implements ProfileOrigin {
  /** An invalid revision is never published, and one that no longer loads leaves the site without any. */
  readonly problem = undefined;
  sizes: readonly ProfileSize[] = [];
  readonly #options: PublishedOriginOptions;
  #current = withoutRevision('the store has not been read yet');
  #history: History | undefined;
  /** The last poll's error, which is logged once. */
  #failure: string | undefined;

  constructor(options: PublishedOriginOptions) {
    this.#options = options;
  }

  get current(): LoadedProfiles {
    return this.#current;
  }

  get publication(): PublicationStatus {
    const latest = this.#history?.publications[0];
    return {
      publishedBy: latest?.by ?? '',
      latest: latest && { revision: latest.id, change: changeIdOf(latest) },
      isRestored: latest !== undefined && isRestoredSince(this.#history?.logId, this.#options.logId()),
    };
  }

  async hasChanged(): Promise<boolean> {
    const { store, secrets, clock } = this.#options;
    let versions: readonly [history: string, secrets: string] | undefined;
    const reading = Promise.all([store.history(), secrets.version()]).then(([history, ofSecrets]) => {
      versions = [history.version, ofSecrets];
    });
    await waitAtMost(clock, maxCheckMs, reading);
    if (versions === undefined) return false;
    return versions[0] !== this.#history?.version || versions[1] !== this.#current.storedSecrets?.version;
  }

  /** Keeps the revision in use while the store fails. */
  async poll(): Promise<void> {
    try {
      await this.#follow();
      this.#failure = undefined;
    } catch (error) {
      const why = `the current revision cannot be read: ${messageOf(error)}`;
      if (why !== this.#failure) this.#options.log.warn({ event: 'revision_unreadable' }, why);
      this.#failure = why;
      if (this.#history === undefined) this.#current = withoutRevision(why);
    }
  }

  /** @throws the store's error */
  async #follow(): Promise<void> {
    const history = await this.#options.store.history();
    // In this order, a revision never comes into use without a secret that was set before it.
    const storedSecrets = await this.#options.secrets.read();
    const isSameRevision = history.version === this.#history?.version;
    if (isSameRevision && storedSecrets === this.#current.storedSecrets) return;
    const loaded = isSameRevision ? this.#current : await this.#load(history.publications[0]);
    this.#current = { ...loaded, storedSecrets };
    this.#history = history;
  }

  /** @throws the store's error */
  async #load(publication: Publication | undefined): Promise<LoadedProfiles> {
    if (publication === undefined) return withoutRevision('none has been published');
    const { store, features, secretsDirectory, log } = this.#options;
    try {
      const bundle = await store.read(publication);
      this.sizes = bundleSizes(bundle);
      const loaded = await loadBundle(bundle, features, { isLogged: true });
      return { ...loaded, secretsDirectory };
    } catch (error) {
      if (!(error instanceof ConfigError || error instanceof DamagedRevisionError)) throw error;
      const why = `revision ${shortRevision(publication.id)} does not load`;
      log.warn(
        { event: 'revision_unusable', revision: publication.id },
        `${why}: ${describeLoadError(error)}`,
      );
      return withoutRevision(`${why}; the provisioner's log has the cause`);
    }
  }
}

function withoutRevision(whyNone: string): LoadedProfiles {
  const set = { revision: '', profiles: [], data: undefined, secrets: new Map(), whyNone };
  return { set, secretsDirectory: undefined, warnings: [] };
}
