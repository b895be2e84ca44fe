// Opens the profiles of a site that publishes them, and builds the publisher, the changes and the secrets' commands.

import type { Publishing } from '../api/revision-service.ts';
import type { ProvisionerConfig } from '../config.ts';
import { ProfileSource } from '../content/profiles/profile-source.ts';
import { SecretStore } from '../content/profiles/secrets/secret-store.ts';
import { siteFeatures } from '../content/profiles/warnings.ts';
import type { OperatorPause } from '../cycle/queue/pause.ts';
import type { Runtime } from '../model/runtime.ts';
import type { KeyedStore } from '../state/store/keyed-store.ts';
import { ChangeStore } from '../updates/changes/change-store.ts';
import { Changes } from '../updates/changes/changes.ts';
import type { ChangeContext } from '../updates/changes/context.ts';
import { PublishedOrigin } from '../updates/revisions/published-origin.ts';
import { Publisher, type PublisherOptions } from '../updates/revisions/publisher.ts';
import type { RevisionStore } from '../updates/revisions/revision-store.ts';
import { SecretCommands, type SecretCommandsOptions } from '../updates/secrets/secret-commands.ts';

export interface PublishedSite extends Pick<Runtime, 'clock' | 'log'> {
  readonly keyedStore: KeyedStore;
  readonly revisions: RevisionStore;
  readonly logId: () => string;
}

interface PublishingParts
  extends Pick<PublisherOptions, 'offer'>,
    Pick<SecretCommandsOptions, 'keyProbe'>,
    Pick<ChangeContext, 'membership' | 'rollouts' | 'flushEvents'> {
  readonly peers: PublisherOptions['peers'] & SecretCommandsOptions['peers'];
  readonly provisioner: Pick<PublisherOptions, 'plannerFor' | 'events'> &
    Pick<ChangeContext, 'planner' | 'rolloutSite' | 'results' | 'nodes'> & {
      readonly pause: Pick<OperatorPause, 'record'>;
    };
}

export interface PublishedProfiles {
  /** It has no revision until it is refreshed. */
  readonly profiles: ProfileSource;
  readonly secrets: SecretStore;
  /** The caller starts the changes with `watch`, and closes them and the publisher. */
  startPublishing(parts: PublishingParts): Publishing;
}

/** Does no I/O. */
export async function openPublishedProfiles(
  config: ProvisionerConfig,
  { keyedStore, revisions: store, ...site }: PublishedSite,
): Promise<PublishedProfiles> {
  const secrets = new SecretStore(keyedStore, config.digestKey, site.logId);
  const common = {
    ...site,
    store,
    secrets,
    features: siteFeatures(config),
    secretsDirectory: config.secrets_dir,
  };
  const profiles = await ProfileSource.from(new PublishedOrigin(common), common);
  const memberName = config.member?.name;
  const startPublishing = ({ provisioner, ...others }: PublishingParts): Publishing => {
    const parts = { ...provisioner, ...others, ...common, profiles };
    const publisher = new Publisher({
      ...parts,
      memberName,
      requireNewerCommit: config.require_newer_commit,
    });
    const changes = new Changes({
      ...parts,
      store: new ChangeStore(keyedStore),
      revisions: store,
      publisher,
      isPaused: () => provisioner.pause.record !== undefined,
    });
    return { store, publisher, changes, secrets: new SecretCommands({ ...parts, keyedStore }) };
  };
  return { profiles, secrets, startPublishing };
}
