// Decides whether an update or a renewal may go on, and ends it early if it may not.

import type { RunId } from '../../../../shared/model/identity.js';
import type { NodeDescription } from '../../model/node-agent.js';
import type { UpdateVerdict } from '../run.js';
import type { RunContext, StepResult } from '../run-context.js';

/** Ends the run without a change to the node. */
export function endUpdate(run: RunContext, verdict: UpdateVerdict): StepResult {
  run.verdict = verdict;
  return { kind: 'ENDED', outcome: { kind: 'CANCELLED', cause: 'RELEASED' } };
}

export function notUpdatable(message: string): UpdateVerdict {
  return { state: 'FAILED', reason: 'NOT_UPDATABLE', message };
}

/** Returns undefined if the node accepts updates and does not have this one yet. */
export function checkUpdatable(node: NodeDescription, runId: RunId): UpdateVerdict | undefined {
  if (node.provisioning) return notUpdatable('the node is in provisioning mode');
  if (node.enrolment !== 'bound') return notUpdatable('the name is not bound to the node key');
  if (!node.features.updates) return notUpdatable("the node's agent does not support updates; upgrade it");
  return node.updateRunId === runId ? { state: 'INSTALLED' } : undefined;
}

/** A renewal that gains no time would run the node's hooks again and again. */
export function checkExtends({ installed, clock }: RunContext, expiresAt = 0): UpdateVerdict | undefined {
  if (expiresAt === 0) return notUpdatable('the site issues no credentials for this node any more');
  if (expiresAt > clock.now() && expiresAt !== installed?.credentialExpiresAt) return undefined;
  return notUpdatable(
    `the new credentials would still expire at ${new Date(expiresAt).toISOString()}; check the helper's certificate, a fixed server_claims.exp, and the expiry of the CA and of the signing token`,
  );
}
