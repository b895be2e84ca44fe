// Checks the revision to which an undo goes back, that an automatic undo happens exactly when it should, and that
// each change names what it takes back or brings back.

import type { ListedChange } from '../../../../services/provisioner/updates/changes/change-history.ts';
import { failsOn, hasProfile, isSame, isServedByHelper, profileOf, type Revision } from './content.ts';
import { reportedFailures } from './failure-rules.ts';
import { type Delivery, type Intent, type Ledger, nameOf, reloadMs } from './ledger.ts';

const wouldFreeze = 'the replaced revision would defer a configured node';

/** Checks a revision that the site advises or publishes as the undo of a change. */
export function checkUndoTarget(ledger: Ledger, change: Intent, target: Revision): void {
  const failed = ledger.knownToFailWith(change.revisionId, change);
  const hasRun = (revision: Revision, identity: string) =>
    staysWithHelper(ledger, revision, identity) ||
    ledger
      .deliveriesTo(identity)
      .some(({ content, hook }) => hook?.hasPassed && content.config === revision[profileOf(identity)]);
  const untried = failed.filter((identity) => !hasRun(target, identity) && !target.frozen.includes(identity));
  const isKeptByFreeze = failed.some(
    (identity) => !hasRun(target, identity) && target.frozen.includes(identity),
  );
  const targetId = ledger.publications.find(({ intent }) => intent.revision === target)?.intent.revisionId;
  ledger.require(
    !isKeptByFreeze || ledger.knownToFailWith(targetId ?? '', change).length === 0,
    `the undo of ${nameOf(change)} goes back to a failed revision, only because that freezes a node`,
  );
  // After filtered changes, the failed nodes can have files that no single revision gives them.
  const isPossible = ledger.publications.some(({ intent }) =>
    failed.every((identity) => ledger.onDisk(identity).config === intent.revision[profileOf(identity)]),
  );
  ledger.require(
    untried.length === 0 || (!isPossible && untried.length < failed.length),
    `the undo of ${nameOf(change)} goes back to content that has never run on ${untried}`,
  );
}

/** Call it when an automatic undo publishes, before the ledger has its publication. */
export function checkAutomaticUndo(ledger: Ledger, undo: Intent, change: Intent): void {
  const replaced = ledger.publications.at(-2)?.intent;
  const obstacle = obstacleOf(ledger, change, (revisionId) => ledger.knownToFailWith(revisionId, change));
  ledger.require(obstacle === undefined, `${nameOf(change)} was undone automatically, although ${obstacle}`);
  ledger.require(
    undo.revisionId === replaced?.revisionId,
    `the automatic undo of ${nameOf(change)} does not return to the replaced revision`,
  );
  ledger.reach('a change is undone automatically');
  ledger.reach(
    'an automatic undo brings back a freeze',
    newlyFrozen(change.revision, undo.revision).length > 0,
  );
  ledger.reach('an automatic undo ends a freeze', newlyFrozen(undo.revision, change.revision).length > 0);
  ledger.reach('a forced change is undone automatically', change.options.force);
  ledger.reach(
    'a waiting machine causes an automatic undo',
    ledger.failedWith(change.revisionId).length === 0,
  );
  ledger.reach('a change is undone automatically after a takeover', change.wasTakenOver === true);
}

/** Call it when a change ends. An automatic undo would have replaced its revision by then. */
export function checkMissingUndo(ledger: Ledger, change: Intent): void {
  if (!change.options.undoOnFailure || !hasFailed(ledger, change)) return;
  const secretFails = ledger
    .deliveriesOf(change)
    .some(({ hook, content }) => hook?.hasPassed === false && content.password?.includes('bad'));
  ledger.reach('a secret fails a change that asked for an undo', secretFails);
  const isDoubtful = change.stoppedAt !== undefined || ledger.isDisturbedSince(change.at);
  const replaced = ledger.publications.at(-2)?.intent;
  const obstacle = obstacleOf(ledger, change, (revisionId) => ledger.failedWith(revisionId));
  ledger.reach('a freeze prevents an automatic undo without --allow-deferred', obstacle === wouldFreeze);
  ledger.require(
    isDoubtful ||
      ledger.hasEverFailed(replaced?.revisionId) ||
      (replaced !== undefined && isDoubtfulForMachines(ledger, change, replaced)) ||
      obstacle !== undefined,
    `${nameOf(change)} has failed on its content, and was not undone`,
  );
}

/** Checks the freezes that a published change lists, and the changes that it withdraws. */
export function checkNamedEffects(ledger: Ledger, change: Intent, listed: ListedChange): void {
  const index = ledger.publications.findIndex(({ intent }) => intent === change);
  const replaced = ledger.publications[index - 1]?.intent.revision;
  if (replaced === undefined) return;
  const expectNames = (what: string, named: readonly string[] = [], actual: readonly string[]) =>
    ledger.require(
      named.toSorted().join() === actual.toSorted().join(),
      `${nameOf(change)} names [${named}] as ${what} instead of [${actual}]`,
    );
  const isConfigured = (identity: string) => (ledger.confirmedAt.get(identity) ?? ledger.now) < change.at;
  expectNames('frozen', listed.frozen?.first, newlyFrozen(replaced, change.revision).filter(isConfigured));
  expectNames(
    'unfrozen',
    listed.unfrozen?.first,
    newlyFrozen(change.revision, replaced).filter(isConfigured),
  );
  const withdrawn = change.undo ? ledger.withdrawnBy(change).map(({ intent }) => intent.id) : [];
  expectNames('withdrawn', listed.undo?.withdraws, withdrawn);
}

/** Returns true if the node has the helper's content, and the revision leaves it to the helper. */
function staysWithHelper(ledger: Ledger, revision: Revision, identity: string): boolean {
  return isServedByHelper(revision, identity) && !ledger.onDisk(identity).config?.startsWith('legacy');
}

/** Returns the nodes that `after` defers, and `before` does not. */
export function newlyFrozen(before: Revision, after: Revision): string[] {
  return after.frozen.filter((identity) => !before.frozen.includes(identity));
}

/** Returns true if the replaced revision is no better for a new machine, or would take the profile of one that is booting. */
function isDoubtfulForMachines(ledger: Ledger, change: Intent, replaced: Intent): boolean {
  const losesProfile = ({ identity, hook }: Delivery) =>
    hook?.hasPassed !== false &&
    hasProfile(change.revision, identity) &&
    !hasProfile(replaced.revision, identity);
  const failsToo = ({ identity }: Delivery) => failsOn(identity, ledger.wanted(replaced.revision, identity));
  return (
    ledger.deliveries.some(losesProfile) ||
    ledger.failedMachinesOf(change).some(failsToo) ||
    ledger.failedMachinesOf(replaced).length > 0
  );
}

/** Returns true if the change's own edit has failed, and an earlier revision gives the failed nodes what they have. */
export function expectsAdvice(ledger: Ledger, change: Intent): boolean {
  const failed = ledger.failedWith(change.revisionId);
  const isInstalled = (revision: Revision, identity: string) =>
    isSame(ledger.onDisk(identity), ledger.wanted(revision, identity));
  const isFirstPublication =
    ledger.publications.filter(({ intent }) => intent.revisionId === change.revisionId).length === 1;
  const hasOwnFailure = ledger.deliveriesOf(change).some(({ identity }) => failed.includes(identity));
  if (change.isUndo || !isFirstPublication || !hasOwnFailure || ledger.isDisturbedSince(change.at))
    return false;
  if (failed.some((identity) => isInstalled(change.revision, identity))) return false;
  return ledger.publications.some(({ intent: { revision } }) =>
    failed.every((identity) => !revision.frozen.includes(identity) && isInstalled(revision, identity)),
  );
}

/** Returns true if the change's failed hooks must stop its rollout. */
function hasFailed(ledger: Ledger, change: Intent): boolean {
  const tried = ledger.deliveriesOf(change).filter(({ hook }) => hook !== undefined);
  const failed = tried.filter(({ hook }) => !hook?.hasPassed);
  const firstNodes = failed.filter(
    (each) => each === tried.find(({ identity }) => profileOf(identity) === profileOf(each.identity)),
  );
  const machines = reportedFailures(ledger, change).filter(({ update }) => update === undefined);
  return firstNodes.length > 0 || failed.length + machines.length >= change.options.maxFailures;
}

/** Returns why the change must not be undone automatically now, if it must not. */
function obstacleOf(
  ledger: Ledger,
  change: Intent,
  failedWith: (revisionId: string) => string[],
): string | undefined {
  const { now } = ledger;
  const replaced = ledger.publications.at(-2)?.intent;
  const failed = failedWith(change.revisionId);
  if (!change.options.undoOnFailure) return 'nobody asked for that';
  if (ledger.current !== change || replaced === undefined) return 'it is not the latest publication';
  if (ledger.failedWith(change.revisionId).length === 0 && ledger.failedMachinesOf(change).length === 0)
    return 'no hook has failed';
  if ((change.stoppedAt ?? now) < now) return 'it was stopped';
  if (ledger.isDisturbedSince(now + 1, 'PAUSE')) return 'the site is paused';
  if (ledger.isDisturbedSince(change.at, 'RESTORE')) return 'the store was restored';
  // After a bad secret is reverted, its node runs exactly what the replaced revision gives it.
  const lacksReplaced = (identity: string) =>
    !isSame(ledger.onDisk(identity), ledger.wanted(replaced.revision, identity));
  if (failedWith(replaced.revisionId).some(lacksReplaced)) return 'the replaced revision has failed too';
  const freezes = newlyFrozen(change.revision, replaced.revision).length > 0;
  if (freezes && !change.options.allowDeferred) return wouldFreeze;
  const losesProfile = (identity: string) =>
    hasProfile(change.revision, identity) &&
    !hasProfile(replaced.revision, identity) &&
    ledger.onDisk(identity).config === change.revision[profileOf(identity)];
  if ([...ledger.confirmedAt.keys()].some(losesProfile)) return 'a configured node would lose its profile';
  const isReloading = now - (ledger.secrets.at(-1)?.at ?? 0) < reloadMs;
  const unproven = failed.find((identity) => {
    // A node that is frozen again keeps its files.
    if (replaced.revision.frozen.includes(identity)) return false;
    if (staysWithHelper(ledger, replaced.revision, identity)) return false;
    const installed = ledger.onDisk(identity);
    const wanted = ledger.wanted(replaced.revision, identity);
    return isReloading ? installed.config !== wanted.config : !isSame(installed, wanted);
  });
  return unproven && `the replaced revision, with today's secret, has not run on ${unproven}`;
}
