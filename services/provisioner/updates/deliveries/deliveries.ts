// Keeps each node's recent deliveries in the keyed store, and deletes those of nodes whose records were pruned.

import type { ActivationFailure } from '../../../../shared/model/activation-failure.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { collectivesOf } from '../../content/tokens/server-claims.ts';
import type { NodeKeysMode } from '../../model/binding.ts';
import { type Deliveries, type Delivery, hasKnownFiles } from '../../model/delivery.ts';
import { matchRecord } from '../../model/delivery-match.ts';
import type { HelperInput, HelperReply, NodeSupport } from '../../model/helper.ts';
import type { Inventory } from '../../model/inventory.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { secretUseOf } from '../../model/secret-use.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import type { NodeRecordStore } from '../../state/store/node-record-store.ts';
import { Space } from '../../state/store/space.ts';
import {
  type DeliveryEntry,
  decodeEntry,
  deliveryEntrySchema,
  emptyEntry,
  encodeEntry,
} from './delivery-entry.ts';
import { storedDigestKey } from './digest-key.ts';
import { digestsOf, keyedDigest } from './digests.ts';
import { keepingFacts, lacksAgentCheck, packInput, unpackInput } from './stored-input.ts';

export interface StoredDeliveriesOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly config: {
    readonly node_keys: NodeKeysMode;
    readonly profiles?: string | undefined;
    readonly publish?: boolean | undefined;
    readonly helper_dry_run?: boolean;
    /** The content of `digest_key_file`. It can change while the provisioner runs. */
    readonly digestKey?: Secret | undefined;
    readonly features: { readonly ed25519: boolean };
    readonly records: { readonly max_count: number };
  };
  readonly keyedStore: KeyedStore;
  readonly records: Pick<NodeRecordStore, 'list'>;
}

const space = 'deliveries';
/** The number of new entries between two checks of the limit. */
const sweepInterval = 1_000;
const sweepPageSize = 200;
/** Another member may not yet have written the record of a new node. */
const minSweptAgeMs = 60_000;

export class StoredDeliveries implements Deliveries {
  readonly isEnabled: boolean;
  readonly #options: StoredDeliveriesOptions;
  readonly #entries: Space<DeliveryEntry>;
  #storedKey: Secret | undefined;
  #created = 0;
  #sweeping = Promise.resolve();

  constructor(options: StoredDeliveriesOptions) {
    const { node_keys, profiles, publish, helper_dry_run } = options.config;
    this.isEnabled =
      node_keys !== 'off' || profiles !== undefined || publish === true || helper_dry_run === true;
    this.#options = options;
    this.#entries = new Space(options.keyedStore, space, deliveryEntrySchema, emptyEntry);
  }

  async describe(runId: RunId, input: HelperInput, reply: HelperReply): Promise<Delivery> {
    const hasSecrets = secretUseOf(reply) !== undefined;
    return {
      runId,
      profile: reply.profile?.name ?? '',
      revision: reply.profile?.revision ?? '',
      ...(hasSecrets && { hasSecrets }),
      ...(!hasSecrets && reply.profile === undefined && { isPublic: true }),
      input: packInput(input),
      factsDigest: input.inventory.factsDigest,
      ...(await this.digest(input.identity, reply)),
    };
  }

  /** Returns the key of the digests, and creates it if necessary. @throws the store's error */
  async key(): Promise<Secret> {
    const { config, keyedStore } = this.#options;
    if (config.digestKey !== undefined) return config.digestKey;
    this.#storedKey ??= await storedDigestKey(keyedStore);
    return this.#storedKey;
  }

  async digest(
    identity: Identity,
    reply: HelperReply,
  ): Promise<Pick<Delivery, 'credentials' | 'digestKey' | 'digests'>> {
    const { config } = this.#options;
    const key = (await this.key()).reveal();
    return {
      credentials: {
        serverClaims: { ...reply.serverClaims, collectives: collectivesOf(reply) },
        issueCertificate: reply.issueCertificate,
        helperSigns: reply.certificate !== '',
        ssldir: reply.ssldir,
      },
      digestKey: keyedDigest(key, []),
      digests: digestsOf(key, identity, reply, config.features.ed25519),
    };
  }

  store(identity: Identity, delivery: Delivery, needed: readonly (RunId | undefined)[] = []): Promise<void> {
    return this.#write(identity, (stored) => {
      const others = stored.filter(({ runId }) => runId !== delivery.runId);
      const byPriority = new Set([...others.filter(({ runId }) => needed.includes(runId)), others.at(-1)]);
      const kept = [...byPriority].flatMap((each) => each ?? []).slice(0, 2);
      return [...kept.map((each) => ({ ...each, refused: undefined })), delivery];
    });
  }

  amend(identity: Identity, change: (delivery: Delivery) => Delivery): Promise<void> {
    return this.#write(identity, (stored) => stored.map(change));
  }

  /** Replaces the inventory and the features in the inputs of a node's deliveries. @throws the store's error */
  storeFacts(identity: Identity, inventory: Inventory, support?: NodeSupport): Promise<void> {
    const { factsDigest } = inventory;
    return this.amend(identity, (delivery) => {
      if (delivery.factsDigest === factsDigest && !lacksAgentCheck(delivery, identity)) return delivery;
      const input = delivery.input === undefined ? undefined : unpackInput(delivery.input, { identity });
      return { ...delivery, factsDigest, input: input && packInput({ ...input, ...support, inventory }) };
    });
  }

  async list(identity: Identity): Promise<Delivery[]> {
    return decodeEntry(await this.#entries.at(identity).get());
  }

  /**
   * Returns true if a node may have had secrets during a failed run that its agent has not masked. If the store has lost
   * that run's delivery or the installed one, as after a restore, it may have lost a secret too.
   *
   * @throws the store's error
   */
  async mayHaveSecrets(
    record: NodeRecord,
    { runId, secretsMasked, cause }: ActivationFailure,
  ): Promise<boolean> {
    if (!this.isEnabled) return true;
    const stored = await this.list(record.identity);
    const withSecrets = stored.filter(mayHoldSecrets);
    // An agent masks only a profile's secrets, and not in the output of a new agent's trial.
    if (secretsMasked && cause !== 'AGENT_UPGRADE_FAILED')
      return withSecrets.some(({ profile }) => profile === '');
    if (withSecrets.length > 0) return true;
    const match = matchRecord(stored, record);
    const needed = [stored.find((each) => each.runId === runId), ...(match ? [match.installed] : [])];
    return needed.some((each) => each === undefined || !hasKnownFiles(each));
  }

  /** Returns the input of a node's newest delivery, as an update would send it. @throws the store's error */
  async lastInput(identity: Identity): Promise<HelperInput | undefined> {
    const { records } = this.#options;
    const input = (await this.list(identity)).at(-1)?.input;
    if (input === undefined) return undefined;
    const [record] = await records.list({ identities: [identity] }, '', 1);
    return record && unpackInput(input, record);
  }

  /** Deletes a node's deliveries. @throws the store's error */
  forget(identity: Identity): Promise<void> {
    return this.#entries.at(identity).delete();
  }

  /** Deletes the entries that have no record, if there are more entries than `records.max_count`. Never rejects. */
  sweep(): Promise<void> {
    this.#sweeping = this.#sweeping
      .then(() => this.#deleteOrphans())
      .catch((err: unknown) =>
        this.#options.log.warn(
          { event: 'deliveries_sweep_failed', err },
          'cannot delete the deliveries of pruned node records; a later run tries again',
        ),
      );
    return this.#sweeping;
  }

  async #write(identity: Identity, change: (stored: readonly Delivery[]) => Delivery[]): Promise<void> {
    let wasAbsent = false;
    const written = await this.#entries.at(identity).update((entry) => {
      const stored = decodeEntry(entry);
      const next = change(stored).map((delivery) => keepingFacts(identity, delivery, stored));
      wasAbsent = entry === undefined;
      if (next.every((delivery) => stored.includes(delivery))) return entry;
      return encodeEntry(next, { ...entry, storedAt: this.#options.clock.now() });
    });
    if (wasAbsent && written && this.#created++ % sweepInterval === 0) void this.sweep();
  }

  async #deleteOrphans(): Promise<void> {
    const { keyedStore, records, config, clock } = this.#options;
    if ((await keyedStore.count(space)) <= config.records.max_count) return;
    // A new entry of a later release must be kept even if the rest of it is invalid here.
    const ages = new Space(keyedStore, space, deliveryEntrySchema.pick({ storedAt: true }));
    for await (const entries of ages.pages({ pageSize: sweepPageSize })) {
      const found = await records.list({ identities: entries.map(({ key }) => key) }, '', sweepPageSize);
      const recorded = new Set<string>(found.map(({ identity }) => identity));
      const isNew = (storedAt = 0) => clock.now() - storedAt < minSweptAgeMs;
      const orphans = entries.filter(({ key, value }) => !recorded.has(key) && !isNew(value?.storedAt));
      await Promise.all(orphans.map(({ key, version }) => ages.at(key).deleteIf(version)));
    }
  }
}

function mayHoldSecrets(delivery: Delivery): boolean {
  const { hasSecrets, isPublic, profile } = delivery;
  return hasSecrets ?? (profile === '' && hasKnownFiles(delivery) && !isPublic);
}
