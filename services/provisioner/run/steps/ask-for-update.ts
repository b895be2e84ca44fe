// HELPER step of an update or a renewal: compares the reply with the node's installed configuration, or reduces it to
// the credentials.

import { isAbsoluteExp } from '../../credentials/tokens/server-claims.js';
import type { Delivery } from '../../model/delivery.js';
import type { HelperReply } from '../../model/helper.js';
import type { Outcome } from '../../model/outcome.js';
import { whyNotUpdatable } from '../decision.js';
import type { RunContext, StepResult } from '../run-context.js';
import { required } from '../run-context.js';
import { askHelper, inputOf } from './ask-helper.js';
import { installedRunOf, storeUnavailable } from './store-delivery.js';
import { endUpdate, notUpdatable } from './update-verdict.js';

/** Ends the run if the node already has the reply's configuration. */
export async function askForUpdate(run: RunContext): Promise<StepResult> {
  const asked = await askAndNoteRefusal(run);
  if (outcomeOf(asked) !== undefined) return asked;
  const { force, revision, runId } = required(run.task.update, 'the update');
  const reply = required(run.reply, "the helper's reply");
  // An edit can also pass a node from its profile to the helper.
  const used = reply.profile?.revision ?? run.profilesRevision?.() ?? 'none';
  if (revision !== '' && used !== revision) {
    const message = `the profiles have changed from revision ${revision} to ${used}`;
    return endUpdate(run, { state: 'FAILED', reason: 'PROFILES_CHANGED', message });
  }
  const { features, upgrades } = run.settings;
  const obstacle = whyNotUpdatable(
    reply,
    run.inventory?.version ?? '',
    features.upgrades && !upgrades.optional,
  );
  if (obstacle !== undefined) return endUpdate(run, notUpdatable(obstacle));

  const deliveries = required(run.deliveries, 'the deliveries');
  try {
    const installed = await findInstalled(run);
    run.delivery = await deliveries.describe(runId, inputOf(run), reply);
    if (force || installed === undefined || !deliveries.isSame(installed, run.delivery)) return asked;
    // Later plans must use the input and the revision that gave this result.
    const { credentialExpiresAt } = installed;
    const current = { ...run.delivery, runId: installed.runId, credentialExpiresAt };
    await deliveries.store(run.task.node.identity, current, installed.runId);
    return endUpdate(run, { state: 'UNCHANGED' });
  } catch (error) {
    return { kind: 'ENDED', outcome: storeUnavailable(error) };
  }
}

/**
 * Reuses the installed names, claims and paths. The helper or profile can still refuse the node, but its failure or
 * deferral prevents only a renewal that needs its reply, or that of a node which it has refused.
 */
export async function askForRenewal(run: RunContext): Promise<StepResult> {
  const { runId } = required(run.task.update, 'the update');
  const deliveries = required(run.deliveries, 'the deliveries');
  const asked = await askAndNoteRefusal(run);
  const outcome = outcomeOf(asked);
  if (outcome?.kind === 'REFUSED' || run.cancellation.end !== undefined) return asked;
  const fresh = outcome === undefined ? run.reply : undefined;
  if (fresh?.shutdown) return endUpdate(run, notUpdatable('the reply requests a shutdown'));

  let basis: Delivery | undefined;
  try {
    basis = await findInstalled(run);
    // The node was configured before the site stored deliveries, so its files stay unknown.
    basis ??= fresh && {
      ...(await deliveries.describe(runId, inputOf(run), fresh)),
      ...{ profile: '', revision: '', digestKey: '', digests: {} },
    };
  } catch (error) {
    return { kind: 'ENDED', outcome: storeUnavailable(error) };
  }
  if (basis === undefined) return asked;
  const { serverClaims, issueCertificate, helperSigns, ssldir } = basis.credentials;
  const hasFixedExpiry = isAbsoluteExp(serverClaims?.exp);
  if (fresh === undefined && (helperSigns || hasFixedExpiry || basis.refused)) return asked;
  const advice = `run "slipway update ${run.task.node.identity}"`;
  if (run.installed === undefined && issueCertificate !== undefined)
    return endUpdate(run, notUpdatable(`the names in the node's certificates are not on record; ${advice}`));
  const signed = helperSigns ? fresh : undefined;
  if (signed?.certificate === '')
    return endUpdate(run, notUpdatable(`the helper no longer returns a certificate; ${advice}`));

  const { exp: _exp, ...claims } = serverClaims ?? {};
  const exp = (hasFixedExpiry ? fresh?.serverClaims : serverClaims)?.exp;
  run.delivery = { ...basis, runId, renewal: true, refused: undefined };
  run.reply = {
    ...emptyReply,
    ...(signed && { key: signed.key, certificate: signed.certificate, ca: signed.ca }),
    ssldir,
    serverClaims: { ...claims, ...(exp !== undefined && { exp }) },
    ...(issueCertificate && { issueCertificate }),
  };
  return { kind: 'COMPLETED', tries: 1 };
}

/** Stores a refusal, so that a later failure of the helper does not let the node renew. */
async function askAndNoteRefusal(run: RunContext): Promise<StepResult> {
  const asked = await askHelper(run);
  if (!run.reply?.refuse && !run.reply?.shutdown) return asked;
  try {
    const installed = await findInstalled(run);
    if (installed !== undefined && !installed.refused)
      await run.deliveries?.store(run.task.node.identity, { ...installed, refused: true }, installed.runId);
    return asked;
  } catch (error) {
    return { kind: 'ENDED', outcome: storeUnavailable(error) };
  }
}

const emptyReply: HelperReply = {
  defer: false,
  shutdown: false,
  msg: '',
  key: undefined,
  certificate: '',
  ca: '',
  ssldir: '',
  upgrade: '',
  configuration: new Map(),
  actionPolicies: new Map(),
  opaPolicies: new Map(),
  files: [],
  directories: [],
  retryAfterMs: undefined,
};

function outcomeOf(result: StepResult): Outcome | undefined {
  return result.kind === 'SKIPPED' ? undefined : result.outcome;
}

/** The node names the run, because the record can lag, and a node can be restored from a snapshot. */
async function findInstalled(run: RunContext): Promise<Delivery | undefined> {
  const runId = required(installedRunOf(run), 'the installed run');
  run.installed = await run.deliveries?.find(run.task.node.identity, runId);
  return run.installed;
}
