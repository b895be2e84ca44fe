// A site whose pipeline keeps merging while its store goes back to old backups, and the person who looks after it.

import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import type { ListedChange } from '../../../../services/provisioner/updates/changes/change-history.ts';
import { isOfEnrolledNode } from '../../../../shared/model/empty-store.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { copyStores, restoreStores, type Stores } from '../../simulation/restore.ts';
import type { RestoreKind } from '../renewal/backups.ts';
import { complete } from '../renewal/scene.ts';
import type { ApplyOptions } from './admin.ts';
import { type Content, firstRevision, type ProfileName, type Revision } from './content.ts';
import { Scene, type SceneOptions } from './scene.ts';

export interface Backup {
  readonly stores: Stores;
  readonly secret: string;
}

/** Covers a check-in of every running node, and the poll that stores an unknown one. */
export const checkInMs = 400_000;

export class RestoredSite {
  readonly scene: Scene;
  /** The latest commit, and the latest secret. Each text ends with a number that rises with every edit. */
  head: Revision = firstRevision;
  secret = 'secret 0';
  #edits = 0;
  readonly #namedRollouts = new Set<string>();

  private constructor(scene: Scene) {
    this.scene = scene;
  }

  static async open(options: SceneOptions): Promise<RestoredSite> {
    const site = new RestoredSite(await Scene.open({ restartDelayMs: () => 0, ...options }));
    await site.wait(5_000);
    return site;
  }

  wait(ms: number): Promise<void> {
    return this.scene.simulation.advance(ms);
  }

  /** Commits an edit of the profile, if one is given, and starts the pipeline's job. Returns undefined if it is refused. */
  async merge(profile?: ProfileName, options: ApplyOptions = {}): Promise<string | undefined> {
    if (profile !== undefined) this.head = { ...this.head, [profile]: `${profile} ${++this.#edits}` };
    const change = await this.scene.admin.apply(this.head, { undoOnFailure: true, ...options });
    return typeof change === 'string' ? undefined : change.id;
  }

  /** Waits for the end of a job, and returns its result with that of each node in its rollout. */
  async resultOf(
    id: string | undefined,
  ): Promise<{ result: ListedChange['result']; nodes: Record<string, string> }> {
    for (let seconds = 0; seconds < 1_800; seconds += 5) {
      const change = (await this.scene.admin.history()).changes.find((each) => each.id === id);
      if (change?.phase === 'ENDED')
        return { result: change.result, nodes: await this.nodesOf(change.rollout) };
      await this.wait(5_000);
    }
    return expect.fail(`the change does not end\n${this.scene.ledger.lines.join('\n')}`);
  }

  async nodesOf(id: string | undefined): Promise<Record<string, string>> {
    const { store } = this.scene.operator.provisioner.rolloutSite;
    const rollout = id ? await store.get(id) : undefined;
    const nodes = (rollout ? await store.entries(rollout, 0) : []).flatMap(({ node }) => node ?? []);
    return Object.fromEntries(nodes.map(({ identity, result, reason }) => [identity, reason || result]));
  }

  async rotateSecret(): Promise<void> {
    this.secret = `secret ${++this.#edits}`;
    await this.repeatSecret();
  }

  async repeatSecret(): Promise<void> {
    this.scene.setSecret(this.secret);
    await this.wait(5_000);
  }

  async backUp(): Promise<Backup> {
    this.scene.ledger.note('a backup is taken');
    return { stores: await copyStores(this.#stores), secret: this.scene.ledger.secrets.at(-1)?.value ?? '' };
  }

  /** Every kind brings back the secret too, as it does for a stored one. */
  async restore(backup: Backup, kind: RestoreKind = 'new store'): Promise<void> {
    const { simulation, ledger } = this.scene;
    ledger.note(`a backup is restored (${kind})`);
    simulation.crashProvisioner();
    Object.assign(simulation, await this.#restored(backup.stores, kind));
    this.scene.setSecret(backup.secret);
    await this.scene.untilServing();
  }

  async openSite(): Promise<void> {
    this.scene.ledger.note('the site is opened');
    await complete(this.scene, this.scene.operator.openEnrolment());
  }

  /** Runs `slipway update` with the nodes' names, and returns the ID of its rollout. */
  async updateByName(identities: readonly string[]): Promise<string> {
    this.scene.ledger.note(`a person updates ${identities}`);
    const pace = { batchSize: 2, maxFailures: 10, waitMs: 90_000, force: false, revision: '' };
    const request = { operation: 'UPDATE', identities, isNamed: true, ...pace } as const;
    const { id } = await complete(this.scene, this.scene.operator.rollouts.start(request, 'operator'));
    this.#namedRollouts.add(id);
    return id;
  }

  /** Approves every node that the store lacks. */
  async approveUnknown(): Promise<void> {
    const { simulation } = this.scene;
    await this.scene.untilServing();
    for (const { identity } of simulation.nodes) {
      const owner = simulation.ownerOf(identity) ?? expect.fail();
      const { machines } = await complete(
        this.scene,
        owner.nodeKeys.keyRefusals.pending(identity as Identity),
      );
      const refusal = machines.find(({ refusal }) => isOfEnrolledNode(refusal))?.refusal;
      if (refusal === undefined) continue;
      const approval = {
        identity: identity as Identity,
        nodeKey: refusal.nodeKey as never,
        unverified: false,
      };
      await complete(this.scene, owner.bindingCommands.approve(approval, 'operator'));
    }
  }

  /** The nodes whose owners have found content that the store does not know. */
  get unknownContent(): string[] {
    const { simulation } = this.scene;
    return simulation.nodes
      .map(({ identity }) => identity)
      .filter((identity) => simulation.ownerOf(identity)?.records.get(identity)?.installation?.isUnknown);
  }

  /** The kinds of the members' problems. */
  get problems(): string[] {
    const running = this.scene.simulation.provisioners.filter(({ proc }) => !proc.hasExited);
    return [
      ...new Set(running.flatMap(({ overview }) => overview.status().problems.map(({ kind }) => kind))),
    ].sort();
  }

  /** Returns each delivery that took a node back to older content, unless a person had named the node. */
  regressions(): string[] {
    const { ledger, simulation } = this.scene;
    const isNamed = (runId: string) =>
      simulation.history.events.some(
        (event) =>
          event.type === 'UPDATE_STARTED' &&
          event.runId === runId &&
          this.#namedRollouts.has(event.rollout ?? ''),
      );
    return [...ledger.disks.keys()].flatMap((identity) => {
      const installed = ledger.deliveriesTo(identity).filter(({ hook }) => hook?.hasPassed);
      return installed
        .filter(
          ({ content, runId }, index) => isOlder(content, installed[index - 1]?.content) && !isNamed(runId),
        )
        .map(({ content, at }) => `${identity} went back to ${JSON.stringify(content)} at ${at / 1_000} s`);
    });
  }

  get #stores(): Stores {
    const { keyedStore, storage } = this.scene.simulation;
    return { keyedStore, storage: storage ?? expect.fail() };
  }

  async #restored(stores: Stores, kind: RestoreKind): Promise<Stores> {
    const { clock } = this.scene.simulation;
    if (kind === 'forced') return await restoreStores(stores, this.#stores, clock);
    if (kind === 'new store') return await restoreStores(stores, undefined, clock);
    const copy = await copyStores(stores);
    if (kind === 'dump') copy.storage.logId = randomUUID();
    return copy;
  }
}

function isOlder(next: Content, before: Content | undefined): boolean {
  const numberOf = (text = '0') => Number(/\d+$/.exec(text));
  return (
    numberOf(next.config) < numberOf(before?.config) || numberOf(next.password) < numberOf(before?.password)
  );
}
