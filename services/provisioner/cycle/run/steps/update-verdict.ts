// Decides whether an update or a renewal may go on, and ends it early if it may not.

import type { RunId } from '../../../../../shared/model/identity.js';
import { credentialId, earliestExpiry, isBroken } from '../../../../../shared/model/installation.js';
import type { Rejection } from '../../../model/binding.js';
import type { NodeDescription } from '../../../model/node-agent.js';
import type { UpdateOutcome, UpdateVerdict } from '../run.js';
import type { RunContext, StepResult } from '../run-context.js';
import { sentCredentials } from '../sent-credentials.js';
import { storeUnavailable } from './store-delivery.js';

/** Ends the run without a change to the node. */
export function endUpdate(verdict: UpdateVerdict): StepResult {
  return { kind: 'VERDICT', outcome: verdict };
}

export function isVerdict(outcome: UpdateOutcome): outcome is UpdateVerdict {
  const { kind } = outcome;
  return kind === 'INSTALLED' || kind === 'DOWNLOADING' || kind === 'UNCHANGED' || kind === 'DECLINED';
}

export function notUpdatable(message: string): UpdateVerdict {
  return { kind: 'DECLINED', reason: 'NOT_UPDATABLE', message };
}

/** Returns undefined if the node accepts updates and does not have this one yet. */
export function checkUpdatable(node: NodeDescription, runId: RunId): UpdateVerdict | undefined {
  if (node.provisioning) return notUpdatable('the node is in provisioning mode');
  if (node.enrolment !== 'bound') return notUpdatable('the name is not bound to the node key');
  if (!node.features.updates) return notUpdatable("the node's agent does not support updates; upgrade it");
  return node.updateRunId === runId ? { kind: 'INSTALLED' } : undefined;
}

/** A renewal that gains no time would run the node's hooks again and again. */
export function checkExtends(run: RunContext): UpdateVerdict | undefined {
  const now = run.clock.now();
  const sent = sentCredentials(run);
  const gains = run.due?.some((old) =>
    sent.some(
      (each) =>
        credentialId(each) === credentialId(old) && (isBroken(old) || each.expiresAt !== old.expiresAt),
    ),
  );
  const expiresAt = earliestExpiry(sent);
  if (expiresAt === undefined) return notUpdatable('the site issues no credentials for this node any more');
  if (gains && expiresAt > now) return undefined;
  return notUpdatable(
    `the new credentials would still expire at ${new Date(expiresAt).toISOString()}; check the helper's certificate, a fixed server_claims.exp, and the expiry of the CA and of the signing token`,
  );
}

/** Returns a verdict if the rollout has stopped. The rollout's own call to cancel the update can be late or lost. */
export async function checkRollout(run: RunContext): Promise<Rejection | UpdateVerdict | undefined> {
  const { node, update } = run.task;
  try {
    if (!update?.rollout || (await run.updateChecks?.mayBegin(update.rollout, node.identity)))
      return undefined;
  } catch (error) {
    return storeUnavailable(error);
  }
  return { kind: 'DECLINED', reason: 'CANCELLED', message: 'its rollout has stopped' };
}
