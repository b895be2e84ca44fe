// Publishes a history's profiles to the simulated store, as `slipway apply` does, and follows them through restores.

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { loadBundle } from '../../../../services/provisioner/content/profiles/bundle.ts';
import {
  ProfileSource,
  type ProfileSourceOptions,
} from '../../../../services/provisioner/content/profiles/profile-source.ts';
import { StoredSecrets } from '../../../../services/provisioner/content/profiles/secrets/stored-secrets.ts';
import type { KeyedStore } from '../../../../services/provisioner/state/store/keyed-store.ts';
import { PublishedOrigin } from '../../../../services/provisioner/updates/revisions/published-origin.ts';
import { RevisionStore } from '../../../../services/provisioner/updates/revisions/revision-store.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import type { Simulation } from '../../simulation/simulation.ts';

/** @typeParam Content describes what a revision gives the nodes */
export class PublishedProfiles<Content> {
  source!: ProfileSource;
  #simulation: Simulation | undefined;
  readonly #contents = new Map<string, Content>();

  static async open<Content>(secretsDirectory: string, options: ProfileSourceOptions) {
    const published = new PublishedProfiles<Content>();
    const store: Pick<RevisionStore, 'history' | 'read'> = {
      history: () => new RevisionStore(published.#keyed).history(),
      read: (publication) => new RevisionStore(published.#keyed).read(publication),
    };
    const none = new StoredSecrets('', []);
    const origin = new PublishedOrigin({
      ...options,
      store,
      secrets: { version: async () => none.version, read: async () => none },
      secretsDirectory,
      logId: () => published.#logId,
    });
    published.source = await ProfileSource.from(origin, options);
    return published;
  }

  /** A restore replaces the simulation's store, so it is looked up for each call. */
  connect(simulation: Simulation): void {
    this.#simulation = simulation;
  }

  /** The content of the revision in use. */
  get inUse(): Content {
    return (
      this.#contents.get(withoutSecrets(this.source.current.revision)) ?? expect.fail('no revision is in use')
    );
  }

  /** Publishes a profiles file, after two attempts that are killed: before their first write, and before their last. */
  async publish(path: string, content: Content): Promise<void> {
    const bundle = {
      profilesFile: 'profiles.yaml',
      files: [{ path: 'profiles.yaml', content: readFileSync(path) }],
    };
    const id = (await loadBundle(bundle)).set.revision;
    this.#contents.set(id, content);
    const attempt = async (keyed: KeyedStore) => {
      const store = new RevisionStore(keyed);
      const details = { id, by: 'admin', at: 0, commit: '', isUndo: false };
      expect(await store.publish(await store.history(), bundle, details, this.#logId)).toBe(true);
      await store.deleteUnused();
    };
    await this.source.refresh();
    const before = withoutSecrets(this.source.current.revision);
    for (const space of ['revision-chunks', 'site']) {
      await expect(attempt(killedAtWrite(this.#keyed, space))).rejects.toThrow('killed');
      await this.source.refresh();
      expect(withoutSecrets(this.source.current.revision)).toBe(before);
    }
    await attempt(this.#keyed);
  }

  get #keyed(): KeyedStore {
    return this.#simulation?.keyedStore ?? expect.fail('the simulation is not connected');
  }

  get #logId(): string {
    return this.#simulation?.storage?.logId ?? '';
  }
}

function killedAtWrite(store: KeyedStore, killedSpace: string): KeyedStore {
  return {
    ...store,
    get: (space, key) => store.get(space, key),
    put: (space, ...rest) =>
      space === killedSpace ? Promise.reject(new Error('killed')) : store.put(space, ...rest),
  };
}
