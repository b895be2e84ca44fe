// HELPER step of a renewal: confirms that the node needs new credentials, and decides their names, claims and paths.

import { posix } from 'node:path';
import {
  type Credential,
  type CredentialKind,
  credentialKinds,
  credentialNames,
} from '../../../../shared/model/installation.js';
import { isAbsoluteExp } from '../../credentials/tokens/server-claims.js';
import type { CertificateRequest } from '../../model/certificate-request.js';
import { type Delivery, hasKnownFiles, kindsOf, termsOf } from '../../model/delivery.js';
import type { DeliveryMatch } from '../../model/delivery-match.js';
import type { HelperReply } from '../../model/helper.js';
import { outcomeOf, type RunContext, required, type StepResult } from '../run-context.js';
import { inputOf } from './ask-helper.js';
import { askAndNoteRefusal, matchInstalled } from './installed.js';
import { orDeferral } from './store-delivery.js';
import { dueCredentials, endUpdate, notUpdatable } from './update-verdict.js';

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
 * of a node which it has refused.
 */
export async function askForRenewal(run: RunContext): Promise<StepResult> {
  const {
    runId,
    credentials: requested = credentialKinds,
    reported,
  } = required(run.task.update, 'the update');
  const deliveries = required(run.deliveries, 'the deliveries');
  const match = await orDeferral(matchInstalled(run));
  if ('outcome' in match) return match;
  const selected = match.credentials.filter(({ kind }) => requested.includes(kind));
  const due = dueCredentials(run).filter((each) => selected.includes(each) && wasReported(each, reported));
  if (due.length === 0) return endUpdate(run, { state: 'UNCHANGED' });

  const asked = await askAndNoteRefusal(run);
  if (run.reply?.refuse || run.cancellation.end !== undefined) return asked;
  const fresh = outcomeOf(asked) === undefined ? run.reply : undefined;
  if (fresh?.shutdown) return endUpdate(run, notUpdatable('the reply requests a shutdown'));
  const current = await orDeferral(deliveries.describe(runId, inputOf(run), fresh ?? emptyReply));
  if ('outcome' in current) return current;
  const grant = fresh && !(match.granted && hasKnownFiles(match.granted)) ? current : match.granted;
  if (grant === undefined) return asked;

  const granted = kindsOf(grant.credentials).filter(
    (kind) => kind !== 'SERVER_TOKEN' || run.settings.features.ed25519,
  );
  const kinds = selected.map(({ kind }) => kind).filter((kind) => granted.includes(kind));
  const hasFixedExpiry = kinds.includes('SERVER_TOKEN') && isAbsoluteExp(grant.credentials.serverClaims?.exp);
  const helperSigns = kinds.includes('HELPER_CERTIFICATE');
  if (fresh === undefined && (helperSigns || hasFixedExpiry || match.isRefused || run.reply?.shutdown))
    return asked;
  const fail = (why: string) =>
    endUpdate(run, notUpdatable(`${why}; run "slipway update ${run.task.node.identity}"`));
  if (!due.some(({ kind }) => kinds.includes(kind)))
    return fail(
      `the site no longer grants the node a ${due.map(({ kind }) => credentialNames[kind]).join(' or ')}`,
    );
  if (helperSigns && fresh?.certificate === '') return fail('the helper no longer returns a certificate');

  const installed = match.installed && hasKnownFiles(match.installed) ? match.installed : undefined;
  const { exp: grantedExp, ...claims } = grant.credentials.serverClaims ?? {};
  const exp = hasFixedExpiry ? fresh?.serverClaims?.exp : grantedExp;
  run.reply = {
    ...emptyReply,
    ...(helperSigns && fresh && { key: fresh.key, certificate: fresh.certificate, ca: fresh.ca }),
    ssldir: (installed ?? grant).credentials.ssldir,
    serverClaims: { ...claims, ...(exp !== undefined && { exp }) },
    ...(grant.credentials.issueCertificate && { issueCertificate: placedRequest(match, grant, installed) }),
  };
  // An estimate lists credentials that the node may not have.
  const known = match.credentials.filter(({ kind }) => match.source !== 'ESTIMATE' || granted.includes(kind));
  run.selection = { kinds, staying: known.filter(({ kind }) => !kinds.includes(kind)) };
  run.delivery = {
    ...(installed ?? { ...grant, ...unknownFiles }),
    ...{ runId, configurationId: match.configurationId, renewal: true, refused: undefined },
    ...{ input: current.input, factsDigest: current.factsDigest },
  };
  return { kind: 'COMPLETED', tries: 1 };
}

/** The rate limits were applied to the check-in, which came through discovery, so the node itself must bear it out. */
function wasReported(
  { kind, state, expiresAt }: Credential,
  reported: readonly Credential[] | undefined,
): boolean {
  return (
    reported?.some((each) => each.kind === kind && each.state === state && each.expiresAt === expiresAt) ??
    true
  );
}

/** Returns the granted certificates, each in the place where the node's own configuration expects it. */
function placedRequest(
  { credentials }: DeliveryMatch,
  grant: Delivery,
  installed: Delivery | undefined,
): CertificateRequest {
  const { tls, ssh } = grant.credentials.issueCertificate ?? {};
  const known = installed?.credentials.issueCertificate;
  // Without an owner, the agent keeps that of the installed files.
  const reportedPlace = (kind: CredentialKind) => {
    const { path, terms } = credentials.find((each) => each.kind === kind) ?? {};
    if (!path || (terms !== undefined && terms === termsOf(grant.digests, kind))) return undefined;
    return { directory: posix.dirname(path), owner: '', group: '' };
  };
  const tlsPlace = known?.tls ?? reportedPlace('TLS_CERTIFICATE');
  const sshPlace = known?.ssh ?? reportedPlace('SSH_HOST_CERTIFICATE');
  return {
    ...(tls && { tls: { ...(tlsPlace ?? tls), names: tls.names, lifetimeMs: tls.lifetimeMs } }),
    ...(ssh && { ssh: { directory: (sshPlace ?? ssh).directory, lifetimeMs: ssh.lifetimeMs } }),
  };
}
