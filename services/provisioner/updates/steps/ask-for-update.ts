// HELPER step of an update: checks the reply against the plan and the node's installation, and selects the certificates
// to keep.
//
// A node receives only the content that the plan found. If an edit of the profiles explains a difference, the rollout
// stops with PROFILES_CHANGED. Otherwise only the node fails, with PLAN_CHANGED. That includes a node whose plan had no
// content, because its input was not stored or its dry run failed, if the profiles have changed since or the dry run
// now succeeds. If a CA changes after the plan, the node keeps the certificates that the plan did not list.

import { credentialId, describeCredential, kindOf } from '../../../../shared/model/installation.ts';
import { shortRevision, withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { whyNotUpdatable } from '../../cycle/run/decision.ts';
import { inputOf, outcomeOf, required } from '../../cycle/run/run-context.ts';
import { askHelper, noteRefusal } from '../../cycle/run/steps/ask-helper.ts';
import { orDeferral } from '../../cycle/run/steps/store-delivery.ts';
import { configurationIdOf, credentialIdsOf, type Delivery, hasKnownFiles } from '../../model/delivery.ts';
import type { DeliveryMatch } from '../../model/delivery-match.ts';
import {
  fingerprintOf,
  inputDigest,
  isPlanned,
  parseFingerprint,
  withoutSecret,
} from '../../model/fingerprint.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { UpdateFailureReason } from '../../model/outcome.ts';
import { profileLoss, removedCertificates } from '../../model/removals.ts';
import { isUnknownContent, unknownContentFailure } from '../../model/unknown-content.ts';
import { isUnchanged, keptCertificates } from '../../model/update-changes.ts';
import {
  endUpdate,
  matchInstalled,
  notUpdatable,
  type UpdateRun,
  type UpdateStepResult,
  type UpdateVerdict,
} from './update-run.ts';

/** Ends the run if the node already has the reply's configuration, or must not receive it. */
export async function askForUpdate(run: UpdateRun): Promise<UpdateStepResult> {
  const { record, allowRemoval } = run.update;
  const match = await orDeferral(matchInstalled(run));
  if ('outcome' in match) return match;
  const guarded = await orDeferral(checkUnknownContent(run, match));
  if (guarded !== undefined) return guarded;
  const loss = allowRemoval ? undefined : profileLoss(match, record, run.profilesRevision() !== undefined);
  if (run.cancellation.end !== undefined) return { kind: 'ENDED', outcome: run.cancellation.end };
  const asked = await askHelper(run, loss !== undefined);
  if (asked.kind !== 'COMPLETED') return asked;
  const reply = required(run.reply, "the helper's reply");
  if (reply.deferralCause === 'FACTS_MISSING') return asked;
  if (loss && !reply.profile?.name) {
    const message = `${loss.message}; correct the profiles, or pass --allow-removal to let the helper configure it`;
    return endUpdate(checkRevision(run, reply) ?? failed(loss.reason, message));
  }
  const noted = await noteRefusal(run, asked);
  if (outcomeOf(noted) !== undefined) return noted;
  return await orDeferral(compare(run, match, reply));
}

/** The node's own answer decides, because its record can predate a restore. @throws the store's error */
async function checkUnknownContent(
  run: UpdateRun,
  match: DeliveryMatch,
): Promise<UpdateStepResult | undefined> {
  const { record, rollout } = run.update;
  if (!isUnknownContent(match, record)) return undefined;
  // A request outside a rollout always names its node.
  if (!rollout || (await run.namesNodes(rollout))) return undefined;
  return endUpdate({ kind: 'DECLINED', ...unknownContentFailure(record.identity) });
}

/** @throws the store's error */
async function compare(run: UpdateRun, match: DeliveryMatch, reply: HelperReply): Promise<UpdateStepResult> {
  const { force, runId, fingerprint } = run.update;
  const next = await run.deliveries.describe(runId, inputOf(run), reply);
  const verdict =
    (await checkPlan(run, reply, next)) ?? checkUpgrade(run, reply) ?? checkRemovals(run, match, next);
  if (verdict !== undefined) return endUpdate(verdict);

  const authorities = { ...(await run.enrolment.issuer?.authorities()) };
  // A CA that has changed since the plan needs a plan of its own.
  for (const kind of parseFingerprint(fingerprint)?.kept ?? []) authorities[kind] = undefined;
  const context = { next, authorities, now: run.clock.now() };
  if (!force && isUnchanged(match, context)) {
    // Later plans must use the input and the revision that gave this result.
    await run.deliveries.amend(run.task.node.identity, (each) => ({
      ...each,
      ...(configurationIdOf(each) === match.configurationId && { ...next, runId: each.runId }),
      refused: undefined,
    }));
    return endUpdate({ kind: 'UNCHANGED' });
  }
  const staying = force ? [] : keptCertificates(match, context);
  run.update.delivery = next;
  run.update.selection = {
    ids: credentialIdsOf(next.credentials).filter((id) => !staying.map(credentialId).includes(id)),
    staying,
  };
  return { kind: 'COMPLETED', tries: 1 };
}

/** @throws the store's error */
async function checkPlan(
  run: UpdateRun,
  reply: HelperReply,
  next: Delivery,
): Promise<UpdateVerdict | undefined> {
  const { record, fingerprint } = run.update;
  const [planned, actual] = [parseFingerprint(fingerprint), fingerprintOf(reply, next.digests)];
  if (planned && isPlanned(planned, actual)) return undefined;
  if (planned?.source === 'helper' && actual.source === 'helper') {
    const comparison = await run.recheckHelper(record, planned);
    if (comparison === 'PLANNED') return undefined;
    const reason = comparison === 'EDITED' ? 'PROFILES_CHANGED' : 'PLAN_CHANGED';
    return failed(reason, "the helper's reply differs from the plan; plan again");
  }
  const edited = checkRevision(run, reply) ?? checkSecrets(run, reply, next);
  if (edited?.kind === 'DECLINED' && edited.reason === 'PLAN_CHANGED') await storeInput(run, next);
  if (edited !== undefined || planned === undefined || planned.source === 'estimate') return edited;
  await storeInput(run, next);
  return failed(
    'PLAN_CHANGED',
    "the node's facts or labels have changed its content since the plan; plan again, or update it by its ID",
  );
}

/** Makes the next plan use the new facts, which the node may not have announced yet. @throws the store's error */
async function storeInput(run: UpdateRun, { input, factsDigest }: Delivery): Promise<void> {
  await run.deliveries.amend(run.task.node.identity, (each) => ({ ...each, input, factsDigest }));
}

function checkRevision(run: UpdateRun, reply: HelperReply): UpdateVerdict | undefined {
  const { revision } = run.update;
  const used = reply.profile?.revision || run.profilesRevision() || 'none';
  if (revision === '' || withoutSecrets(used) === withoutSecrets(revision)) return undefined;
  return profilesChanged(revision, used);
}

/**
 * Declines content with secrets if the site's secrets differ from the plan's. That stops a rollout only if it is the sole
 * explanation, because another node's secret may be all that has changed or is missing here.
 */
function checkSecrets(
  run: UpdateRun,
  reply: HelperReply,
  { factsDigest }: Delivery,
): UpdateVerdict | undefined {
  const { revision, fingerprint, record, rollout } = run.update;
  const used = reply.profile?.revision ?? '';
  const planned = parseFingerprint(fingerprint);
  const wasMissing = planned?.digest === withoutSecret.digest;
  if (revision === '' || reply.secrets === undefined || (used === revision && !wasMissing)) return undefined;
  const wasKnown = planned?.digest && !wasMissing;
  const hasSameInput =
    planned?.input === inputDigest(factsDigest ?? inputOf(run).inventory.factsJson, record.labels);
  if ((wasKnown && hasSameInput) || (planned === undefined && !rollout))
    return profilesChanged(revision, used);
  return failed(
    'PLAN_CHANGED',
    "the secrets have changed, and the node's content is not known to be what was planned; plan again",
  );
}

function profilesChanged(planned: string, used: string): UpdateVerdict {
  if (withoutSecrets(planned) === withoutSecrets(used))
    return failed('PROFILES_CHANGED', 'the secrets have changed');
  return failed(
    'PROFILES_CHANGED',
    `the profiles have changed from revision ${shortRevision(planned)} to ${shortRevision(used)}`,
  );
}

function checkUpgrade({ settings, inventory }: UpdateRun, reply: HelperReply): UpdateVerdict | undefined {
  const mustUpgrade = settings.features.upgrades && !settings.upgrades.optional;
  const obstacle = whyNotUpdatable(reply, inventory?.version ?? '', mustUpgrade);
  return obstacle === undefined ? undefined : notUpdatable(obstacle);
}

/** Allows only the removals that the plan listed. Without a fingerprint, allows them if the installed configuration is known. */
function checkRemovals(run: UpdateRun, match: DeliveryMatch, next: Delivery): UpdateVerdict | undefined {
  const { allowRemoval, fingerprint } = run.update;
  const { installed } = match;
  const isKnown = installed !== undefined && hasKnownFiles(installed);
  const planned = parseFingerprint(fingerprint);
  const isFromHelper = next.profile === '';
  // A helper without a dry run decides alone, unless the node's configuration may have come from a profile.
  const helperDecides = isFromHelper && !planned?.digest && (isKnown || run.profilesRevision() === undefined);
  if (allowRemoval || helperDecides) return undefined;
  const unplanned = removedCertificates(match, next)
    // A dry run does not show whether the helper signs a certificate.
    .filter((id) => !(isFromHelper && id === 'HELPER_CERTIFICATE'))
    .filter((id) => !(planned?.removed.includes(kindOf(id)) ?? isKnown));
  if (unplanned.length === 0) return undefined;
  const names = unplanned.map(describeCredential).join(' and ');
  return failed(
    'REMOVAL_NOT_PLANNED',
    `the update would remove the node's ${names}, which the plan does not list; if that is intended, pass --allow-removal`,
  );
}

function failed(reason: UpdateFailureReason, message: string): UpdateVerdict {
  return { kind: 'DECLINED', reason, message };
}
