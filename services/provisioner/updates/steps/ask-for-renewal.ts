// HELPER step of a renewal: confirms that the node needs new credentials, and decides their names, claims and paths.

import { credentialId, describeCredential } from '../../../../shared/model/installation.ts';
import { isAbsoluteExp } from '../../content/tokens/server-claims.ts';
import { inputOf, outcomeOf } from '../../cycle/run/run-context.ts';
import { askAndNoteRefusal } from '../../cycle/run/steps/ask-helper.ts';
import { orDeferral } from '../../cycle/run/steps/store-delivery.ts';
import { type CredentialTerms, type Delivery, hasKnownFiles } from '../../model/delivery.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { WaitingRenewal } from '../../model/node-record.ts';
import { renewalTerms } from '../../model/renewal-terms.ts';
import { confirmScope, findWaits, type Scope } from './renewal-scope.ts';
import { endUpdate, notUpdatable, type UpdateRun, type UpdateStepResult } from './update-run.ts';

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

const unknownFiles = { profile: '', revision: '', digestKey: '', digests: {} };

/**
 * Uses the names and claims that the site delivered last, or those of the reply if that delivery is lost. The helper or
 * profile can still refuse the node, but its failure or deferral prevents only a renewal that needs its reply, or that
 * of a node which it has refused, or might refuse if no fact were missing.
 */
export async function askForRenewal(run: UpdateRun): Promise<UpdateStepResult> {
  const { runId } = run.update;
  const scope = await orDeferral(confirmScope(run));
  if ('outcome' in scope) return scope;
  const { match, selected, due } = scope;
  if (due.length === 0) return endUpdate({ kind: 'UNCHANGED' });
  run.update.due = due;

  const asked = await askAndNoteRefusal(run);
  if (run.reply?.refuse || run.cancellation.end !== undefined) return asked;
  const fresh = outcomeOf(asked) === undefined ? run.reply : undefined;
  if (fresh?.shutdown) return endUpdate(notUpdatable('the reply requests a shutdown'));
  const current = await orDeferral(run.deliveries.describe(runId, inputOf(run), fresh ?? emptyReply));
  if ('outcome' in current) return current;
  const grant = fresh === undefined ? match.granted : chooseGrant(run, scope, current);
  if (grant === undefined) return asked;

  const { terms, grantedIds } = renewalTerms(match, grant);
  const waits = scope.isHeld ? await orDeferral(waitsOf(run, scope, grant.credentials, terms)) : [];
  if ('outcome' in waits) return waits;
  if (waits.length > 0) return endUpdate({ kind: 'UNCHANGED', waits });
  const granted = grantedIds.filter((id) => id !== 'SERVER_TOKEN' || run.settings.features.ed25519);
  const ids = selected.map(credentialId).filter((id) => granted.includes(id));
  const hasFixedExpiry = ids.includes('SERVER_TOKEN') && isAbsoluteExp(grant.credentials.serverClaims?.exp);
  const helperSigns = ids.includes('HELPER_CERTIFICATE');
  const isGranted = due.some((each) => ids.includes(credentialId(each)));
  const lacksGrant = !isGranted && !hasKnownFiles(grant);
  const mayBeRefused = match.isRefused || run.reply?.shutdown || run.reply?.mayRefuse;
  const needsReply = helperSigns || hasFixedExpiry || lacksGrant || mayBeRefused;
  if (fresh === undefined && needsReply) return asked;
  const update = `run "slipway update ${run.task.node.identity}"`;
  const fail = (why: string, remedy = update) => endUpdate(notUpdatable(`${why}; ${remedy}`));
  if (!isGranted)
    return fail(
      `the site no longer grants the node's ${due.map(credentialId).map(describeCredential).join(' or ')}`,
      `add it again if the node needs it, then ${update}`,
    );
  if (helperSigns && fresh?.certificate === '') return fail('the helper no longer returns a certificate');

  const installed = match.installed && hasKnownFiles(match.installed) ? match.installed : undefined;
  const { exp: grantedExp, ...claims } = terms.serverClaims ?? {};
  const exp = hasFixedExpiry ? fresh?.serverClaims?.exp : grantedExp;
  run.reply = {
    ...emptyReply,
    ...(helperSigns && fresh && { key: fresh.key, certificate: fresh.certificate, ca: fresh.ca }),
    ssldir: terms.ssldir,
    serverClaims: { ...claims, ...(exp !== undefined && { exp }) },
    ...(terms.issueCertificate && { issueCertificate: terms.issueCertificate }),
  };
  run.update.selection = {
    ids,
    staying: match.credentials.filter((each) => !ids.includes(credentialId(each))),
  };
  run.update.delivery = {
    ...(installed ?? unknownFiles),
    credentials: installed ? terms : substituteTerms(scope, grant, terms),
    ...{ runId, configurationId: match.configurationId, renewal: true, refused: undefined },
    ...{ input: current.input, factsDigest: current.factsDigest },
  };
  return { kind: 'COMPLETED', tries: 1 };
}

/** Returns the site's last delivery, or `current` if that is lost. */
function chooseGrant({ update }: UpdateRun, { match }: Scope, current: Delivery): Delivery {
  const last = match.granted;
  if (last === undefined) return current;
  if (hasKnownFiles(last)) return last;
  // Once the node has activated a renewal in place of a lost delivery, later edits wait for an update again.
  const isActivated =
    match.installed?.runId === update.report?.runId && match.configurationId === match.lastDelivered;
  if (!isActivated) return current;
  if (last.credentials.issueCertificate !== undefined) return last;
  const { issueCertificate } = current.credentials;
  return { ...current, credentials: { ...last.credentials, issueCertificate } };
}

/** Digests the certificates both at the granted paths and at the node's. @throws the store's error */
async function waitsOf(
  run: UpdateRun,
  scope: Scope,
  granted: CredentialTerms,
  terms: CredentialTerms,
): Promise<WaitingRenewal[]> {
  const digests: Delivery['digests'][] = [];
  for (const { issueCertificate = {} } of [granted, terms]) {
    const described = await run.deliveries.digest(run.task.node.identity, {
      ...emptyReply,
      issueCertificate,
    });
    digests.push(described.digests);
  }
  return findWaits(run, scope, digests);
}

/**
 * Returns the terms that take the place of a lost delivery. A restored site adds no certificates to them, because the operator
 * may still have to repeat an edit of their names.
 */
function substituteTerms(
  { match, isHeld }: Scope,
  grant: Delivery,
  { serverClaims }: CredentialTerms,
): CredentialTerms {
  const isSettled = !isHeld || grant === match.granted;
  const issueCertificate = isSettled ? grant.credentials.issueCertificate : undefined;
  return { ...grant.credentials, serverClaims, issueCertificate };
}
