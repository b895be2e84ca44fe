// Carries out an admin's requests to store and delete secrets.

import type { Identity } from '../../../../shared/model/identity.ts';
import { labelOf } from '../../../../shared/model/secret-name.ts';
import { count } from '../../../../shared/text.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { PeerSettings } from '../../cluster/peer-settings.ts';
import type { ProfileSource } from '../../content/profiles/profile-source.ts';
import { secretWarning } from '../../content/profiles/secret-values.ts';
import { hasSecretFile } from '../../content/profiles/secrets/read.ts';
import type { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import type { StoredSecrets, StoredValue } from '../../content/profiles/secrets/stored-secrets.ts';
import { ControlError } from '../../model/control-error.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { NodeSelector } from '../../monitoring/selection/selector.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { deleteStoredDigestKey } from '../deliveries/digest-key.ts';
import type { Planner } from '../plan/planner.ts';
import type { KeyProbe } from './key-probe.ts';
import { profilesListing, type SecretSummary, summariseSecrets, summariseValues } from './summaries.ts';

export interface SecretCommandsOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly secrets: SecretStore;
  readonly keyProbe: Pick<KeyProbe, 'poll' | 'problem'>;
  readonly keyedStore: KeyedStore;
  readonly profiles: Pick<ProfileSource, 'current' | 'refresh'>;
  readonly secretsDirectory: string | undefined;
  readonly peers: Pick<PeerSettings, 'describeSecretObstacles'>;
  readonly nodes: Pick<NodeSelector, 'list'>;
  readonly planner: Pick<Planner, 'evaluate'>;
}

interface Target {
  readonly name: string;
  readonly node?: Identity | undefined;
}

export interface Deletion extends Target {
  /** Selects every value of the secret. */
  readonly all: boolean;
  readonly force: boolean;
}

export interface SetResult {
  readonly replaced: boolean;
  readonly profiles: string[];
  readonly warnings: string[];
}

/** Every member holds all values in memory, and lists them again after each change. */
export const maxStoredSecrets = {
  /** The values of secrets in the store. @limit profiles `RESOURCE_EXHAUSTED`, `SECRETS_LIMIT`. */
  values: 100_000,
  /** The total size of the secrets in the store. @limit profiles `RESOURCE_EXHAUSTED`, `SECRETS_LIMIT`. */
  totalBytes: 64 * 2 ** 20,
};

/** Methods reject with a ControlError or the store's error. */
export class SecretCommands {
  readonly #options: SecretCommandsOptions;

  constructor(options: SecretCommandsOptions) {
    this.#options = options;
  }

  async set(target: Target, value: Secret, by: string): Promise<SetResult> {
    const { secrets, keyedStore, profiles, events, clock } = this.#options;
    await this.#checkKey(target.name);
    await this.#checkMembers(target.name);
    const stored = await secrets.read();
    checkKind(target, stored.valuesOf(target.name));
    checkRoom(target, value, stored);
    const warnings = [secretWarning('the value', value), await this.#nodeWarning(target)];
    // With this key, an export could confirm a guess of a value that was delivered before digest_key_file was set.
    await deleteStoredDigestKey(keyedStore);
    await secrets.set(target, value, { by, at: clock.now() });
    events.publish({ type: 'SECRET_SET', by, name: target.name, forNode: target.node });
    await profiles.refresh();
    return {
      replaced: stored.find(target) !== undefined,
      profiles: profilesListing(profiles.current, target.name),
      warnings: warnings.filter((each) => each !== undefined),
    };
  }

  /** @param name selects the values of one secret, instead of a summary of each secret */
  async list(name: string | undefined): Promise<SecretSummary[]> {
    const { secrets, profiles } = this.#options;
    await profiles.refresh();
    const stored = await secrets.read();
    return name === undefined
      ? summariseSecrets(profiles.current, stored)
      : summariseValues(profiles.current, stored, name);
  }

  /** Needs no other member, so that a leaked value can always be withdrawn. */
  async delete(deletion: Deletion, by: string): Promise<{ deleted: number; profiles: string[] }> {
    const { secrets, profiles, events } = this.#options;
    const { name, node, force } = deletion;
    const values = selectValues(deletion, await secrets.read());
    await profiles.refresh();
    const listing = profilesListing(profiles.current, name);
    if (!force) await this.#refuseIfUsed(deletion, listing);
    let deleted = 0;
    try {
      for (const value of values) {
        await secrets.delete(value);
        deleted += 1;
      }
    } finally {
      if (deleted > 0) events.publish({ type: 'SECRET_DELETED', by, name, forNode: node });
    }
    await profiles.refresh();
    return { deleted, profiles: listing };
  }

  /** A value must not depend on a key that no file has, or on another one than the stored values do. */
  async #checkKey(name: string): Promise<void> {
    const { secrets, keyProbe } = this.#options;
    await keyProbe.poll();
    const { problem } = keyProbe;
    if (problem?.blocksWrites) {
      const reason = secrets.key === undefined ? 'NO_SECRETS_KEY' : 'WRONG_SECRETS_KEY';
      throw new ControlError(
        'NOT_NOW',
        reason,
        `cannot store ${name}: ${problem.message}. ${problem.advice}`,
      );
    }
    if (secrets.key === undefined) {
      const message = `cannot store ${name}: the site has no key to encrypt it with. Write the output of "openssl rand -hex 32" to a file that only the provisioner can read, set digest_key_file to it on every member, and restart them`;
      throw new ControlError('NOT_NOW', 'NO_SECRETS_KEY', message);
    }
  }

  async #checkMembers(name: string): Promise<void> {
    const { secretsDirectory, peers } = this.#options;
    if (await hasSecretFile(secretsDirectory, name)) {
      const message = `cannot store ${name}: ${secretsDirectory} has a secret of that name. Move it out of secrets_dir first; nodes keep their files in the meantime`;
      throw new ControlError('NOT_NOW', 'SECRET_CONFLICT', message);
    }
    const obstacles = await peers.describeSecretObstacles(name);
    if (obstacles.length > 0)
      throw new ControlError('NOT_NOW', 'SITE_NOT_READY', `cannot store ${name}: ${obstacles.join('; ')}`);
  }

  async #nodeWarning({ node }: Target): Promise<string | undefined> {
    if (node === undefined || (await this.#liveRecord(node)) !== undefined) return undefined;
    return `the site has no node ${node}; the value is kept for the machine that enrols with that name`;
  }

  async #refuseIfUsed(target: Target, listing: readonly string[]): Promise<void> {
    const { name, node } = target;
    // The stored value is then not in use, and deleting it resolves the conflict.
    if (await hasSecretFile(this.#options.secretsDirectory, name)) return;
    const users = node === undefined ? listing : await this.#profilesOf(node, listing);
    if (users.length === 0) return;
    const message = `${labelOf(target)} is in use by ${users.length === 1 ? 'the profile' : 'the profiles'} ${users.join(', ')}. A deleted value cannot be recovered. Without it, nodes keep their files but cannot be updated, and new ones wait. To delete it anyway, pass --force`;
    throw new ControlError('NOT_NOW', 'SECRET_IN_USE', message);
  }

  /** Returns those of the profiles that a node has, or would get. */
  async #profilesOf(node: Identity, profiles: readonly string[]): Promise<string[]> {
    const record = await this.#liveRecord(node);
    if (record === undefined) return [];
    const { signal } = new AbortController();
    const next = await this.#options.planner.evaluate(record, { authorities: {}, signal });
    return profiles.filter((profile) => profile === record.profile || profile === next.profile);
  }

  async #liveRecord(node: Identity): Promise<NodeRecord | undefined> {
    const [record] = await this.#options.nodes.list({ identities: [node] }, '', 1);
    return record?.reason === 'NODE_RETIRED' ? undefined : record;
  }
}

/** A forgotten --node would otherwise give one node's value to all. */
function checkKind({ name, node }: Target, values: readonly StoredValue[]): void {
  const others = values.filter((each) => (each.node === undefined) !== (node === undefined));
  if (others.length === 0) return;
  const message =
    node === undefined
      ? `${name} has separate values for ${count(others.length, 'node')}; pass --node, or delete those first to share one value`
      : `${name} has one value for all nodes; leave out --node, or delete that value first to give each node its own`;
  throw new ControlError('NOT_NOW', 'SECRET_CONFLICT', message);
}

/** A rotation that needs no further room always succeeds. */
function checkRoom(target: Target, value: Secret, stored: StoredSecrets): void {
  const previous = stored.find(target);
  const addedBytes = Buffer.byteLength(value.reveal()) - (previous?.bytes ?? 0);
  const bytes = stored.values.reduce((sum, each) => sum + each.bytes, 0);
  const hasTooMany = previous === undefined && stored.values.length >= maxStoredSecrets.values;
  const isTooLarge = addedBytes > 0 && bytes + addedBytes > maxStoredSecrets.totalBytes;
  if (!hasTooMany && !isTooLarge) return;
  const message = `cannot store ${labelOf(target)}: the limit is ${maxStoredSecrets.values} values of ${maxStoredSecrets.totalBytes / 2 ** 20} MiB in total; delete unused ones, or use secrets_dir`;
  throw new ControlError('QUEUE_FULL', 'SECRETS_LIMIT', message);
}

function selectValues(deletion: Deletion, stored: StoredSecrets): readonly StoredValue[] {
  const { name, node, all } = deletion;
  const values = stored.valuesOf(name);
  const selected = all ? values : values.filter((each) => each.node === node);
  if (selected.length > 0) return selected;
  if (node === undefined && values.length > 0) {
    const message = `${name} has separate values for ${count(values.length, 'node')}; pass --node, or --all to delete them all`;
    throw new ControlError('NOT_NOW', 'SECRET_CONFLICT', message);
  }
  const hint = stored.find({ name }) ? '; all nodes share one value' : '';
  throw new ControlError(
    'NOT_FOUND',
    'SECRET_NOT_FOUND',
    `no value is stored as ${labelOf(deletion)}${hint}`,
  );
}
