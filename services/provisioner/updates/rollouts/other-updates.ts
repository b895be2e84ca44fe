// Follows the updates that a rollout has not sent, but that count towards its batch size and its first nodes.
//
// For example, two rollouts with a batch size of 1 cover the same profile. While the first updates web-1, the second
// counts that update as its own batch, and waits. If the update fails on the content that the second would also
// deliver, and no node of that profile has succeeded yet, the second stops as if its own first node had failed.

import { concernsContent } from '../../model/content-failure.ts';
import { parseFingerprint } from '../../model/fingerprint.ts';
import { isOpen, type NodeRecord, type RecordedUpdate } from '../../model/node-record.ts';
import type { RolloutSite } from './context.ts';
import { operations } from './operations.ts';
import { type Claim, holdsClaim, type Rollout } from './rollout.ts';
import { isUntried, type ProfiledNode, profileOf } from './slots.ts';

type Site = Pick<RolloutSite, 'store' | 'records' | 'clock'>;

/** A node that the rollout has yet to update. Its record can be stale. */
export interface UpcomingNode extends ProfiledNode {
  readonly record?: NodeRecord | undefined;
}

export interface OtherUpdate extends ProfiledNode {
  /** The ID of the rollout that has sent it. Undefined for a direct update. */
  readonly rollout: string | undefined;
}

export interface FoundUpdates {
  readonly running: readonly OtherUpdate[];
  /** An update that has failed since the previous call, with the rollout's content and on a profile that is untried. */
  readonly failed?: OtherUpdate | undefined;
}

interface Followed {
  /** Set while the node's record can still show the update before the running one. */
  readonly previousRunId?: string | undefined;
}

export class OtherUpdates {
  readonly #site: Site;
  /** The nodes that the previous call found running. */
  #followed = new Map<string, Followed>();

  constructor(site: Site) {
    this.#site = site;
  }

  /**
   * Finds the updates of the rollout's own nodes, and of the profiles of its upcoming nodes.
   *
   * @throws the store's error
   */
  async find(rollout: Rollout, upcoming: readonly UpcomingNode[]): Promise<FoundUpdates> {
    if (!waitsForOthers(rollout) || upcoming.length === 0) return { running: [] };
    const { store } = this.#site;
    const claims = await store.otherUpdateClaims(rollout.id);
    const updating = upcoming.filter(({ record }) => isOpen(record?.update)).map(({ identity }) => identity);
    const identities = new Set([...this.#followed.keys(), ...claims.keys(), ...updating]);
    if (identities.size === 0) return { running: [] };

    const profiles = new Set(upcoming.map(({ profile }) => profile));
    const holders = new Map<string, Rollout | undefined>();
    const followed = new Map<string, Followed>();
    const running: OtherUpdate[] = [];
    let failed: OtherUpdate | undefined;
    for (const record of await this.#site.records([...identities])) {
      const { identity } = record;
      const position = await store.positionOf(rollout, identity);
      const [planned] = position === undefined ? [] : await store.profiles(rollout, [position]);
      const profile = profileOf(planned, record);
      if (position === undefined && !profiles.has(profile)) continue;
      const update = record.update?.rollout === rollout.id ? undefined : record.update;
      const claim = claims.get(identity);
      if (
        profiles.has(profile) &&
        isUntried(rollout, profile) &&
        (await this.#hasFailed(rollout, identity, update))
      )
        failed ??= { identity, profile, rollout: update?.rollout };
      if (update?.state === 'SENT' && record.state === 'CONFIRMED') {
        followed.set(identity, {});
        running.push({ identity, profile, rollout: update.rollout });
      } else if (claim !== undefined && (await this.#isPending(claim, record, holders))) {
        followed.set(identity, { previousRunId: claim.before.updateRunId });
        running.push({ identity, profile, rollout: claim.rollout });
      }
    }
    this.#followed = followed;
    return { running, failed };
  }

  /**
   * Returns true if the claim's update may be about to reach its node.
   *
   * @param holders caches the rollouts by ID
   */
  async #isPending(
    claim: Claim,
    record: NodeRecord,
    holders: Map<string, Rollout | undefined>,
  ): Promise<boolean> {
    const { store, clock } = this.#site;
    if (operations.UPDATE.resultOf(claim, record) !== undefined) return false;
    // A stop cannot cancel an update that is past its point of no return.
    const isPending = record.update?.state === 'PENDING' && record.update.rollout === claim.rollout;
    if (isPending && clock.now() < claim.deadline) return true;
    if (!holders.has(claim.rollout)) holders.set(claim.rollout, await store.get(claim.rollout));
    return holdsClaim(holders.get(claim.rollout), claim);
  }

  /** Returns true if a followed update has failed on the content that the rollout delivers. */
  async #hasFailed(rollout: Rollout, identity: string, update: RecordedUpdate | undefined): Promise<boolean> {
    if (update?.state !== 'FAILED' || !concernsContent(update.reason, update.failureCause)) return false;
    const followed = this.#followed.get(identity);
    if (followed === undefined) return false;
    const isEarlierUpdate = update.runId === followed.previousRunId;
    if (isEarlierUpdate) return false;
    if (rollout.revision !== '' && update.revision === rollout.revision) return true;
    // A site without profiles has no revision, and a later revision can leave this node's content alone.
    const planned = parseFingerprint(await this.#site.store.fingerprintOf(rollout, identity))?.digest ?? '';
    return planned !== '' && planned === parseFingerprint(update.fingerprint)?.digest;
  }
}

/** An operator who updates a single node has chosen it, possibly to repair it. */
function waitsForOthers({ operation, nodes, change }: Rollout): boolean {
  return operation === 'UPDATE' && (nodes > 1 || change !== undefined);
}
