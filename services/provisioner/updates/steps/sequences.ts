// Lists the steps of an update and of a renewal, and starts their runs. Most steps are those of provisioning.

import type { RunId } from '../../../../shared/model/identity.ts';
import { credentialId, earliestExpiry, isBroken } from '../../../../shared/model/installation.ts';
import type { RunInProgress, RunTask } from '../../cycle/run/run.ts';
import { failStep, required, type VerdictResult } from '../../cycle/run/run-context.ts';
import { type RunnerDependencies, startRun } from '../../cycle/run/runner.ts';
import { sentCredentials } from '../../cycle/run/sent-credentials.ts';
import { type Step, steps } from '../../cycle/run/sequence.ts';
import { refusalOfReply, sendConfiguration } from '../../cycle/run/steps/configure.ts';
import { downloadRelease } from '../../cycle/run/steps/download-release.ts';
import { identify } from '../../cycle/run/steps/identify.ts';
import { storeDelivery, storeUnavailable } from '../../cycle/run/steps/store-delivery.ts';
import { oldAgentFailure } from '../../model/agent-support.ts';
import type { Rejection } from '../../model/binding.ts';
import type { NodeDescription } from '../../model/node-agent.ts';
import { askForRenewal } from './ask-for-renewal.ts';
import { askForUpdate } from './ask-for-update.ts';
import {
  endUpdate,
  notUpdatable,
  type Update,
  type UpdateDependencies,
  type UpdateOutcome,
  type UpdateRun,
  type UpdateStepResult,
  type UpdateVerdict,
} from './update-run.ts';

type UpdateStep = Step<UpdateRun, UpdateVerdict>;

const gatherFacts: readonly UpdateStep[] = [
  { ...steps.identify, execute: identifyConfiguredNode },
  steps.getJwt,
  steps.enrol,
  steps.generateKey,
  steps.getInventory,
  steps.generateCsr,
];

const updateSteps: readonly UpdateStep[] = [
  ...gatherFacts,
  { ...steps.askHelper, execute: askForUpdate },
  steps.makeCredentials,
  { ...steps.downloadRelease, execute: downloadOrRetry },
  steps.prepareCertificates,
  steps.issueCertificates,
  { ...steps.configure, prepare: storeAndCheckRollout },
  steps.restart,
];

const renewalSteps: readonly UpdateStep[] = [
  ...gatherFacts,
  { ...steps.askHelper, execute: askForRenewal },
  steps.makeCredentials,
  steps.prepareCertificates,
  steps.issueCertificates,
  { ...steps.configure, execute: sendCredentials },
  steps.restart,
];

export type StartUpdate = (task: RunTask, update: Update) => RunInProgress<UpdateOutcome>;

/** Returns the function that starts updates and renewals. Their own events replace those of steps and confirmations. */
export function createUpdateRunner(dependencies: RunnerDependencies & UpdateDependencies): StartUpdate {
  const ignore = () => {};
  const forUpdates: typeof dependencies = {
    ...dependencies,
    settings: { ...dependencies.settings, restartSplayMs: 0 },
    events: { publish: ignore },
    confirmations: { expect: ignore, runEnded: ignore },
    // A helper that fails only for configured nodes must not keep new ones from being provisioned.
    breaker: { allowsCall: () => true, answered: ignore, failed: (_runId, failure) => failure },
  };
  return (task, update) =>
    startRun({ ...forUpdates, update }, update.kind === 'update' ? updateSteps : renewalSteps, task);
}

async function identifyConfiguredNode(run: UpdateRun, maxAttempts: number): Promise<UpdateStepResult> {
  const result = await identify(run, maxAttempts);
  if (result.kind !== 'COMPLETED') return result;
  const verdict = checkUpdatable(required(run.node, 'the node'), run.update.runId);
  return verdict === undefined ? result : endUpdate(verdict);
}

/** Returns undefined if the node accepts updates and does not have this one yet. */
function checkUpdatable(node: NodeDescription, runId: RunId): UpdateVerdict | undefined {
  if (node.provisioning) return notUpdatable('the node is in provisioning mode');
  if (node.enrolment !== 'bound') return notUpdatable('the name is not bound to the node key');
  // Even a renewal needs the node's own list of its credentials.
  if (!node.features.installation) return { kind: 'DECLINED', ...oldAgentFailure };
  return node.updateRunId === runId ? { kind: 'INSTALLED' } : undefined;
}

function downloadOrRetry(run: UpdateRun, maxAttempts: number): Promise<UpdateStepResult> {
  return downloadRelease(run, maxAttempts, (progress) => endUpdate({ kind: 'DOWNLOADING', progress }));
}

/** Ends the update if its rollout has stopped. The rollout's own call to cancel it can be late or lost. */
async function storeAndCheckRollout(
  run: UpdateRun,
): Promise<Rejection | VerdictResult<UpdateVerdict> | undefined> {
  const { task, update } = run;
  const deferral = await storeDelivery(run);
  if (deferral !== undefined || !update.rollout) return deferral;
  try {
    if (await run.mayBegin(update.rollout, task.node.identity)) return undefined;
  } catch (error) {
    return storeUnavailable(error);
  }
  return endUpdate({ kind: 'DECLINED', reason: 'CANCELLED', message: 'its rollout has stopped' });
}

/** A renewal's payload has only credentials, so it may be empty by the standard of a configuration. */
async function sendCredentials(run: UpdateRun, maxAttempts: number): Promise<UpdateStepResult> {
  const refusal = refusalOfReply(run);
  if (refusal && refusal.reason !== 'EMPTY_CONFIGURATION') return failStep(run, 'CONFIGURE', refusal, 0);
  const futile = checkExtends(run);
  return futile === undefined ? await sendConfiguration(run, maxAttempts) : endUpdate(futile);
}

/** A renewal that gains no time would run the node's hooks again and again. */
function checkExtends(run: UpdateRun): UpdateVerdict | undefined {
  const now = run.clock.now();
  const sent = sentCredentials(run);
  const gains = run.update.due?.some((old) =>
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
