// UPDATE_RELEASE step: installs the release that the helper requests. The node restarts into provisioning
// mode, and the next run configures it.

import type { Release } from '../../../model/node-agent.ts';
import { decideUpgrade, type UpgradeFailure } from '../decision.ts';
import { reconcileUpdateRelease } from '../retry/reconcile.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { isOperationFailure } from '../retry/retry-policy.ts';
import { failStep, type RunContext, required, type StepResult } from '../run-context.ts';

export async function updateRelease(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const { version: from, upgradable } = required(run.inventory, 'the inventory');
  const decided = decideUpgrade(required(run.reply, "the helper's reply").upgrade, {
    node: { version: from, upgradable },
    upgradesRepository: run.settings.upgrades.repository,
    upgradedFrom: run.task.upgradedFrom ?? [],
  });
  switch (decided.kind) {
    case 'NONE':
      return { kind: 'SKIPPED' };
    case 'UPGRADE_FAILED':
      return skipIfOptional(run, decided) ?? failStep(run, 'UPDATE_RELEASE', decided, 0);
    case 'UPGRADE':
      return await upgrade(run, maxAttempts, from, {
        repository: decided.repository,
        version: decided.target,
      });
  }
}

async function upgrade(
  run: RunContext,
  maxAttempts: number,
  from: string,
  release: Release,
): Promise<StepResult> {
  const outcome = { kind: 'UPGRADED', from, to: release.version } as const;
  const result = await callNode(run, {
    step: 'UPDATE_RELEASE',
    maxAttempts,
    timeoutMs: run.settings.upgrades.timeoutMs,
    fenced: true,
    attempt: asCaller(run, (caller, limits) => run.agent.updateRelease(caller, release, limits)),
    reconciler: {
      done: undefined,
      decide: reconcileUpdateRelease,
      unsettled: () => ({ ...outcome, unsettled: true }),
    },
  });
  if (result.kind === 'REPLY') return { kind: 'COMPLETED', tries: result.tries, outcome };
  // A FAILED outcome here means that the upgrade did not happen, because lost replies are already reconciled.
  const { failure, outcome: ended } = { failure: undefined, ...result };
  if (ended.kind !== 'FAILED' || failure === undefined || !isOperationFailure(failure)) return result;
  const message = `the node failed to upgrade from ${from} to ${release.version}: ${ended.message}`;
  const failed: UpgradeFailure = { kind: 'UPGRADE_FAILED', reason: 'UPGRADE_RPC_FAILED', message };
  return skipIfOptional(run, failed) ?? { kind: 'ENDED', outcome: failed };
}

/** Skips the upgrade with a warning if upgrades are optional. Otherwise returns undefined. */
function skipIfOptional(run: RunContext, { reason, message }: UpgradeFailure): StepResult | undefined {
  if (!run.settings.upgrades.optional) return undefined;
  const fields = {
    event: 'upgrade_skipped',
    identity: run.task.node.identity,
    run_id: run.session.runId,
    step: 'UPDATE_RELEASE',
  } as const;
  run.log.warn(fields, `goes on with the release that the node has: ${reason}: ${message}`);
  return { kind: 'SKIPPED' };
}
