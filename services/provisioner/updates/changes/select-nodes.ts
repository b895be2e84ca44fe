// Selects the nodes of a change whose revision is current, and describes their rollout.

import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { nodesAtOnce } from '../../../../shared/model/rollout-limits.ts';
import { ControlError } from '../../model/control-error.ts';
import { asEstimate, formatFingerprint } from '../../model/fingerprint.ts';
import { changedPaths } from '../../model/update-changes.ts';
import { affectedRollouts } from '../revisions/affected-rollouts.ts';
import type { RolloutRequest } from '../rollouts/rollouts.ts';
import { addLeftOut, type Change, excerptOf, noneLeftOut } from './change.ts';
import { planPages } from './change-plan.ts';
import type { ChangeContext } from './context.ts';
import { Scope } from './scope.ts';

export interface Selection extends Pick<Change, 'paths' | 'leftOut' | 'outOfScope' | 'plannedRevision'> {
  /** Undefined if no node needs an update. */
  readonly request: RolloutRequest | undefined;
  /** The selected nodes that have not checked in since a restore or a failover. */
  readonly notSeen: readonly string[];
}

const maxCountedPaths = 10_000;

/** @throws ControlError if no rollout may start; SelectionError; the store's error */
export async function selectNodes(context: ChangeContext, change: Change): Promise<Selection> {
  const { store, planner, profiles, nodes, signal } = context;
  const { batchSize, batchPercent, maxFailures, waitMs, force, allowRemoval } = change.options;
  await awaitRevision(context, change);
  await nodes.beginSnapshot();
  const scope = new Scope(await store.scopeOf(change), nodes, profiles.current.data);
  const selected = { identities: [] as string[], fingerprints: [] as string[], profiles: [] as string[] };
  const notSeen: string[] = [];
  const paths = new Set<string>();
  const leftOut = noneLeftOut();
  let outOfScope = 0;
  let revision: string | undefined;
  for await (const page of planPages({ planner, scope, force, allowRemoval }, signal)) {
    if (withoutSecrets(page.revision) !== change.revision) throw superseded();
    // If a secret changes meanwhile, the rollout checks each node's fingerprint.
    revision ??= page.revision;
    outOfScope += page.outOfScope.length;
    addLeftOut(leftOut, page.leftOut);
    for (const node of page.selected) {
      const fingerprint = node.fingerprint ? formatFingerprint(node.fingerprint) : '';
      selected.identities.push(node.identity);
      // A forced update uses the node's current facts, even if the plan had older ones.
      selected.fingerprints.push(force ? asEstimate(fingerprint) : fingerprint);
      selected.profiles.push(node.profile ?? '');
      if (node.notSeenSinceRestore) notSeen.push(node.identity);
      const changed = node.stage === undefined ? changedPaths(node) : [];
      for (const path of changed) if (paths.size < maxCountedPaths) paths.add(path);
    }
  }
  const { length } = selected.identities;
  const summary = { paths: excerptOf(paths), leftOut, outOfScope, plannedRevision: revision, notSeen };
  if (length === 0) return { ...summary, request: undefined };
  const pace = {
    batchSize: batchPercent > 0 ? nodesAtOnce({ percent: batchPercent }, length) : batchSize,
    maxFailures,
    waitMs,
  };
  return {
    ...summary,
    request: { operation: 'UPDATE', ...selected, ...pace, force, allowRemoval, revision: revision ?? '' },
  };
}

/** Stops the rollouts that the revision outdates, and waits until every member uses it. */
async function awaitRevision(context: ChangeContext, { revision, publication, by }: Change): Promise<void> {
  const { revisions, publisher, profiles, rolloutSite } = context;
  await publisher.refresh();
  if ((await revisions.history()).publications[0]?.id !== revision) throw superseded();
  const { whyNone, revision: inUse } = profiles.current;
  if (whyNone !== undefined && withoutSecrets(inUse) !== revision)
    throw new ControlError('NOT_NOW', 'NO_REVISION', whyNone);
  if (withoutSecrets(inUse) !== revision) throw new Error('this member has not loaded the revision yet');
  if (publication === 'NEW') await publisher.cleanUp((await affectedRollouts(rolloutSite)).outdated, by);
  const late = await publisher.lateMembers();
  if (late.length > 0)
    throw new ControlError(
      'NOT_NOW',
      'MEMBERS_LATE',
      `these members have not loaded the revision, or have other values of its secrets: ${late.join(', ')}; check "slipway status", and apply again`,
    );
}

function superseded(): ControlError {
  return new ControlError('CONTENDED', 'SUPERSEDED', 'someone else has published another revision');
}
