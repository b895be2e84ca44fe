// Evaluates one node's stored input, and compares the reply with its delivery.

import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../../shared/async/clock.ts';
import type { CredentialId, CredentialKind } from '../../../../shared/model/installation.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import type { HelperDryRunner } from '../../content/helper/dry-run.ts';
import { encodeInput } from '../../content/helper/input.ts';
import type { ProfileHelper } from '../../content/profiles/profile-helper.ts';
import { type ProfileReads, RenderError } from '../../content/profiles/profile-set.ts';
import type { ProfilesStatus } from '../../content/profiles/profile-source.ts';
import { isAbsoluteExp } from '../../content/tokens/server-claims.ts';
import { deferralOf } from '../../cycle/run/decision.ts';
import type { Enrolment } from '../../cycle/run/run-context.ts';
import { readBinding } from '../../identity/bindings/bindings.ts';
import type { Binding } from '../../model/binding.ts';
import { type Delivery, hasKnownFiles } from '../../model/delivery.ts';
import { type DeliveryMatch, matchRecord, reportedFiles } from '../../model/delivery-match.ts';
import {
  type Fingerprint,
  failedDryRun,
  fingerprintOf,
  frozen,
  inputDigest,
  noContent,
  unknownHelperContent,
  withoutSecret,
} from '../../model/fingerprint.ts';
import type { HelperInput, HelperReply } from '../../model/helper.ts';
import type { JoinPolicy } from '../../model/join.ts';
import { type Assessment, installedRun, type NodeRecord } from '../../model/node-record.ts';
import { ProfileError } from '../../model/profile.ts';
import { profileLoss, removedCertificates } from '../../model/removals.ts';
import type { TpmPolicy } from '../../model/tpm.ts';
import {
  type Authorities,
  changedPaths,
  changesOf,
  hasOtherAuthority,
  replacedName,
  type UpdateContext,
} from '../../model/update-changes.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import type { StoredDeliveries } from '../deliveries/deliveries.ts';
import { unpackInput } from '../deliveries/stored-input.ts';
import { effectsOf, refusedPaths } from './effects.ts';
import { type PredictionContext, predictFailure } from './predict-failure.ts';
import { assessmentOf, supersededUpdate, uncertainVerdict, unknown, type Verdict } from './verdict.ts';

/** The settings and dependencies of an {@link Evaluator}. */
export interface EvaluatorOptions {
  readonly config: Pick<PredictionContext, 'features'> & {
    readonly helper_dry_run: boolean;
    readonly reconnect_timeout?: number;
    readonly upgrades_optional: boolean;
    readonly upgrades_repository?: string | undefined;
  };
  readonly trust: {
    readonly enrolment: Pick<Enrolment, 'serverJwtValidityMs' | 'certificateGuard' | 'issuer'>;
    readonly tpms?: TpmPolicy | undefined;
    readonly joinRules?: JoinPolicy | undefined;
  };
  readonly keyedStore: KeyedStore;
  readonly deliveries: Pick<StoredDeliveries, 'list' | 'digest' | 'isEnabled'>;
  readonly profiles?: { readonly status: Pick<ProfilesStatus, 'publication'> } | undefined;
  readonly helper: Pick<ProfileHelper, 'askProfiles'>;
  /** Its dry runs share one helper slot, and bypass the breaker and the metrics. */
  readonly siteHelper: HelperDryRunner | undefined;
  readonly clock: Clock;
}

/** The parameters of one node's evaluation. */
export interface PlanEvaluation {
  readonly authorities: Authorities;
  readonly allowRemoval?: boolean | undefined;
  /** Leaves out the helper's dry run for a node that the helper already serves. */
  readonly skipsHelper?: boolean;
  /** The evaluation fills this in with the parts of the profiles that the node depends on. */
  readonly reads?: ProfileReads;
  readonly signal: AbortSignal;
}

interface Evaluation extends PlanEvaluation {
  /** An assessment never calls the helper, and ignores the credentials' faults. */
  readonly purpose: 'PLAN' | 'ASSESSMENT';
}

/** A node with the reply to its input. */
interface Evaluated {
  readonly record: NodeRecord;
  readonly match: DeliveryMatch;
  readonly input: HelperInput;
  readonly reply: HelperReply;
  readonly next: UpdateContext['next'];
}

type VerdictWithDigests = Verdict & {
  /** The digests of the reply's content, if there was a reply. */
  readonly digests?: Delivery['digests'];
};

/** The result of asking the profiles, and then the helper, for a node's configuration. */
type Answer =
  | { readonly kind: 'REPLY'; readonly reply: HelperReply }
  | { readonly kind: 'FAILED'; readonly verdict: Verdict }
  | { readonly kind: 'HELPER_NOT_CALLED' };

/** The profile name that a delivery has if the helper configured the node. */
const fromHelper = '';

/** Predicts the result of one node's update, without contacting the node. */
export class Evaluator {
  readonly #options: EvaluatorOptions;

  constructor(options: EvaluatorOptions) {
    this.#options = options;
  }

  /**
   * Condenses a node's plan. It never calls the helper, and compares the helper's nodes with their last delivery instead.
   *
   * @throws the store's error; the signal's reason if it is aborted
   */
  async assess(record: NodeRecord, evaluation: PlanEvaluation): Promise<Assessment> {
    const verdict = await this.#plan(record, { ...evaluation, purpose: 'ASSESSMENT' });
    return assessmentOf(record, verdict, evaluation.authorities);
  }

  /**
   * Returns the fingerprint that a node's content has now, or undefined if no input is stored.
   *
   * @throws the store's error
   */
  async fingerprint(record: NodeRecord, mayCallHelper: boolean): Promise<Fingerprint | undefined> {
    return (await this.content(record, mayCallHelper)).fingerprint;
  }

  /**
   * Evaluates a node's content alone, without its credentials and the CAs.
   *
   * @throws the store's error
   */
  content(record: NodeRecord, mayCallHelper = false): Promise<Verdict> {
    const purpose = mayCallHelper ? 'PLAN' : 'ASSESSMENT';
    const { signal } = new AbortController();
    return this.#plan(record, { purpose, authorities: {}, allowRemoval: true, signal });
  }

  /**
   * Plans one node.
   *
   * @throws the store's error; the signal's reason if it is aborted
   */
  verdict(record: NodeRecord, evaluation: PlanEvaluation): Promise<Verdict> {
    return this.#plan(record, { ...evaluation, purpose: 'PLAN' });
  }

  /** Loads the node's stored input, and evaluates it. */
  async #plan(record: NodeRecord, evaluation: Evaluation): Promise<Verdict> {
    const { trust, deliveries, keyedStore, profiles } = this.#options;
    // The embedded store answers without yielding to the event loop.
    await setImmediate();
    evaluation.signal.throwIfAborted();
    if (!deliveries.isEnabled) return unknown('HELPER_NOT_CALLED');
    if (profiles?.status.publication?.whyNone) return unknown('NO_REVISION');

    const storedDeliveries = await deliveries.list(record.identity);
    const match = matchRecord(storedDeliveries, record);
    if (match === undefined) return unknown('NO_DELIVERY');
    // Another delivery's input cannot show the changes, but still shows the node's profile.
    const delivery = match.installed ?? storedDeliveries.at(-1);
    const storedInput = delivery?.input === undefined ? undefined : unpackInput(delivery.input, record);
    if (storedInput === undefined) return whyIncomparable(match, record) ?? unknown('NO_DELIVERY');

    // A configured node can be adopted with another TPM or JWT after its delivery.
    const usesProofs = (trust.tpms ?? trust.joinRules ?? storedInput.join) !== undefined;
    const binding = usesProofs ? await readBinding(keyedStore, record.identity) : undefined;
    const input: HelperInput = { ...storedInput, tpm: tpmInput(trust.tpms, binding), join: binding?.join };

    const evaluated = await this.#evaluate(record, match, input, evaluation);
    const { fingerprint = noContent, digests, ...verdict } = evaluated;
    const facts = delivery?.factsDigest ?? storedInput.inventory.factsJson;
    const fingerprintWithInput: Fingerprint = { ...fingerprint, input: inputDigest(facts, record.labels) };
    const installed = match.installed?.digests;
    const supersedes = supersededUpdate(
      record,
      storedDeliveries,
      { ...verdict, fingerprint },
      installed,
      digests,
    );
    // An upgrade changes the node's facts, so the stored input is out of date until they are fetched.
    const hasOldAgent = input.nodeHasOldAgent && !record.installation?.awaitsInspection;
    const found = {
      ...verdict,
      ...(hasOldAgent && { hasOldAgent }),
      fingerprint: fingerprintWithInput,
      supersedes,
    };
    if (evaluation.purpose === 'PLAN') return found;
    return { ...found, isInstalled: digests !== undefined && isDeepStrictEqual(digests, installed) };
  }

  /** Gets the reply to the input, and derives the node's verdict from it. */
  async #evaluate(
    record: NodeRecord,
    match: DeliveryMatch,
    input: HelperInput,
    evaluation: Evaluation,
  ): Promise<VerdictWithDigests> {
    const { deliveries, profiles } = this.#options;
    const { purpose, authorities, allowRemoval, reads } = evaluation;
    const incomparable = whyIncomparable(match, record);
    const hasProfiles = profiles !== undefined;
    const failureIfUnmatched = allowRemoval ? undefined : profileLoss(match, record, hasProfiles);
    const isSkipped = evaluation.skipsHelper && !(match.profile ?? record.profile);
    const mayCallHelper = purpose === 'PLAN' && !incomparable && !failureIfUnmatched && !isSkipped;
    const answer = await this.#ask(input, record, mayCallHelper, evaluation);
    if (answer.kind === 'FAILED') return answer.verdict;
    if (answer.kind === 'REPLY' && answer.reply.deferralCause === 'FACTS_MISSING')
      return { result: 'DEFERRED', reason: 'FACTS_MISSING', message: answer.reply.msg };

    const profile = answer.kind === 'REPLY' ? answer.reply.profile?.name : undefined;
    if (!profile && failureIfUnmatched)
      return { result: 'FAILED', ...failureIfUnmatched, fingerprint: unknownHelperContent };
    const previousProfile = match.profile ?? record.profile;
    const move = profileMove(previousProfile, profile);
    if (answer.kind === 'HELPER_NOT_CALLED') {
      const verdict = incomparable ?? withoutReply(match, evaluation);
      return { ...verdict, ...move, fingerprint: unknownHelperContent };
    }

    const { reply } = answer;
    // A reply with a fixed expiry time begins to fail when that time comes.
    if (reads && isAbsoluteExp(reply.serverClaims?.exp)) reads.isVolatile = true;
    const next = await deliveries.digest(record.identity, reply);
    const deferral = profile && !reply.refuse ? deferralOf(reply) : undefined;
    if (deferral !== undefined) {
      const verdict = { result: 'DEFERRED', reason: 'DEFERRED', message: deferral.message } as const;
      return { ...verdict, isFrozen: true, profile, ...move, fingerprint: frozen, digests: next.digests };
    }
    const predicted = incomparable ?? this.#predict({ record, match, input, reply, next }, evaluation);
    // The denied names include the hosts of the members, which come and go.
    if (reads && predicted.reason === 'CERTIFICATE_DENIED') reads.isVolatile = true;

    // A stored assessment would outlast the uncertainty, so `conditionOf` applies that rule when it reads one.
    const verdict = purpose === 'PLAN' ? unlessFilesUncertain(predicted, record) : predicted;
    const changes = verdict.result === 'UNKNOWN' ? undefined : verdict;
    const fingerprint = fingerprintOf(reply, next.digests, changes, kindsWithOtherCa(match, authorities));
    const hidden = incomparable ? { hiddenFailure: actionFailure(reply) } : {};
    const secrets = reply.secretNames;
    return { ...verdict, profile, secrets, ...move, ...hidden, fingerprint, digests: next.digests };
  }

  /** Returns the failure with which an update would end, or else the changes that it would make. */
  #predict({ record, match, input, reply, next }: Evaluated, { purpose, authorities }: Evaluation): Verdict {
    const { config, trust, clock } = this.#options;
    const isPlan = purpose === 'PLAN';
    const site = { authorities, now: isPlan ? clock.now() : undefined };
    const profile = reply.profile?.name;
    // A dry run returns no certificate from the helper, so assume that the helper signs one if it did before.
    const missing = removedCertificates(match, next);
    const dropped = profile ? missing : missing.filter((id) => id !== 'HELPER_CERTIFICATE');
    const expectedCredentials = profile ? next.credentials : match.installed?.credentials;
    const helperSigns = expectedCredentials?.helperSigns === true;
    const verdict = compare(match, { ...site, next }, dropped);

    const installation = reportedFiles(record, installedRun(record));
    const update = {
      ...site,
      match,
      input,
      installation,
      managed: reply.managed,
      profileReply: profile ? reply : undefined,
      hasReconnectTimeout: Boolean(config.reconnect_timeout),
      isDialled: !isCallHome(record.address),
      next: { ...next, credentials: { ...next.credentials, helperSigns } },
    };
    const failure = predictFailure(input, reply, {
      ...trust.enrolment,
      features: config.features,
      upgradesOptional: config.upgrades_optional,
      upgradesRepository: config.upgrades_repository,
      refusedPaths: isPlan ? refusedPaths(update) : [],
      version: record.version || input.inventory.version,
      now: Math.floor(clock.now() / 1_000),
    });
    const isUnchanged = verdict.result === 'UNCHANGED';
    // An unchanged node is sent no update, so its agent's limits do not matter.
    const isAgentLimit = failure?.refusedPaths !== undefined || failure?.reason === 'AGENT_TOO_OLD';
    const isHarmless = isUnchanged && isAgentLimit;
    if (failure && !isHarmless) return failure;

    if (isPlan && verdict.result === 'CHANGED') return { ...verdict, effects: effectsOf(update) };
    // The condition of a helper's node rests on its last delivery, which only an update can correct.
    const isReverted = profile === undefined && differsFromLastDelivery(match, site);
    if (isUnchanged && isReverted) return unknown('NODE_REVERTED');
    return verdict;
  }

  /** Asks the profiles. If none matches, makes a dry run of the helper, provided that this is allowed. */
  async #ask(
    input: HelperInput,
    { labels }: NodeRecord,
    mayCallHelper: boolean,
    { reads, signal }: Evaluation,
  ): Promise<Answer> {
    const { config, helper, siteHelper } = this.#options;
    try {
      const reply = await helper.askProfiles(input, signal, labels, reads);
      if (reply !== undefined) return { kind: 'REPLY', reply };
    } catch (error) {
      if (!(error instanceof ProfileError)) throw error;
      return { kind: 'FAILED', verdict: profileFailure(error) };
    }

    const canDryRun = mayCallHelper && config.helper_dry_run && siteHelper !== undefined;
    if (!canDryRun) return { kind: 'HELPER_NOT_CALLED' };
    const json = encodeInput(input, undefined, { dryRun: true });
    const { verdict: dryRun } = await siteHelper.dryRun(Buffer.from(json), signal, input.identity);
    if (dryRun.kind === 'FAILED') {
      const { reason, message } = dryRun;
      return { kind: 'FAILED', verdict: { result: 'FAILED', reason, message, fingerprint: failedDryRun } };
    }
    // The helper signs nothing in a dry run, so its certificate and key are at best placeholders.
    return { kind: 'REPLY', reply: { ...dryRun.reply, certificate: '', key: undefined } };
  }
}

/** Returns undefined if the site does not use TPMs, and null if it does but the node is bound to none. */
function tpmInput(policy: TpmPolicy | undefined, binding: Binding | undefined): HelperInput['tpm'] {
  if (policy === undefined) return undefined;
  return binding?.tpm ?? null;
}

function profileFailure(error: ProfileError): Verdict {
  const source = error instanceof RenderError ? { profile: error.profile, secrets: error.secrets } : {};
  const failure: Verdict = { result: 'FAILED', reason: error.reason, message: error.message, ...source };
  if (error.reason === 'SECRET_MISSING') return { ...failure, fingerprint: withoutSecret };
  return failure;
}

/**
 * Returns both names if the node moves between profiles, or between a profile and the helper.
 *
 * @param previousProfile undefined if it is unknown
 * @param profile undefined if no profile matches the node now
 */
function profileMove(
  previousProfile: string | undefined,
  profile: string | undefined,
): Pick<Verdict, 'previousProfile' | 'profile'> {
  if (previousProfile === undefined) return {};
  const hasMoved = previousProfile !== (profile ?? fromHelper);
  return hasMoved ? { previousProfile, profile } : {};
}

/** Replaces a comparison with an UNKNOWN verdict if the node may have either its old or its new files. */
function unlessFilesUncertain(predicted: Verdict, record: NodeRecord): Verdict {
  const isComparison = predicted.result === 'CHANGED' || predicted.result === 'UNCHANGED';
  // A predicted failure holds whichever files the node has.
  if (!isComparison) return predicted;
  return uncertainVerdict(record) ?? predicted;
}

function kindsWithOtherCa({ credentials }: DeliveryMatch, authorities: Authorities): CredentialKind[] {
  return credentials.filter((each) => hasOtherAuthority(each, authorities)).map(({ kind }) => kind);
}

/** Returns true unless the node is known to have the content that the site delivered last. */
function differsFromLastDelivery(match: DeliveryMatch, site: Omit<UpdateContext, 'next'>): boolean {
  if (match.configurationId === match.lastDelivered) return false;
  if (match.granted === undefined) return true;
  const { result } = compare(match, { ...site, next: match.granted });
  return result !== 'UNCHANGED';
}

/** Returns the reason with which a plan reports a reply that configures nothing. */
function actionFailure({ refuse, defer, shutdown }: HelperReply): string | undefined {
  if (refuse) return 'NODE_REFUSED';
  if (defer) return 'DEFERRED';
  if (shutdown) return 'NOT_UPDATABLE';
  return undefined;
}

/** Returns an UNKNOWN verdict if the store lacks the current input of the node's configuration. */
function whyIncomparable({ installed }: DeliveryMatch, { installation }: NodeRecord): Verdict | undefined {
  if (installed === undefined) return unknown('NO_DELIVERY');
  if (installation?.awaitsInspection) return unknown('INSPECTION_PENDING');
  if (installed.input === undefined) return unknown('INPUT_TOO_LARGE');
  return undefined;
}

/** Returns the verdict for a node that matches no profile, if the helper was not called. */
function withoutReply(match: DeliveryMatch, { purpose, authorities }: Evaluation): Verdict {
  if (purpose === 'PLAN') return unknown('HELPER_NOT_CALLED');
  if (match.isRefused) return { result: 'REFUSED', reason: 'NODE_REFUSED' };
  if (match.granted === undefined) return unknown('NO_DELIVERY');
  const verdict = compare(match, { authorities, now: undefined, next: match.granted });
  return { message: "it has the helper's last delivery", ...verdict };
}

/**
 * Compares the node's installed configuration with `context.next`.
 *
 * @param dropped the certificates that the update removes, which the digests do not always show
 */
function compare(
  match: DeliveryMatch,
  context: UpdateContext,
  dropped: readonly CredentialId[] = [],
): Verdict {
  const { installed } = match;
  const areBothKnown = installed !== undefined && hasKnownFiles(installed) && hasKnownFiles(context.next);
  if (!areBothKnown) return unknown('NO_DELIVERY');
  if (context.next.digestKey !== installed.digestKey) return unknown('DIGEST_KEY_CHANGED');

  const found = changesOf(match, context);
  const removed = new Set([...found.removed, ...dropped.map(replacedName)]);
  const changes = { ...found, removed: [...removed].sort() };
  const result = changedPaths(changes).length > 0 ? 'CHANGED' : 'UNCHANGED';
  return { result, ...changes };
}
