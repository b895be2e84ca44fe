// Evaluates one node's stored input, and compares the reply with its delivery.

import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../../shared/async/clock.js';
import type { CredentialId } from '../../../../shared/model/installation.js';
import type { HelperDryRunner } from '../../configuration/helper/dry-run.js';
import { encodeInput } from '../../configuration/helper/input.js';
import type { ProfileHelper } from '../../configuration/profiles/profile-helper.js';
import { type ProfileReads, RenderError } from '../../configuration/profiles/profile-set.js';
import type { ProfilesStatus } from '../../configuration/profiles/profile-source.js';
import { isAbsoluteExp } from '../../credentials/tokens/server-claims.js';
import { readBinding } from '../../identity/bindings/bindings.js';
import { type Delivery, hasKnownFiles } from '../../model/delivery.js';
import { type DeliveryMatch, matchRecord, reportedFiles } from '../../model/delivery-match.js';
import {
  type Fingerprint,
  failedDryRun,
  fingerprintOf,
  inputDigest,
  noContent,
  unknownHelperContent,
  withoutSecret,
} from '../../model/fingerprint.js';
import type { HelperInput, HelperReply } from '../../model/helper.js';
import type { JoinPolicy } from '../../model/join.js';
import type { Assessment } from '../../model/node-record.js';
import { installedRun, type NodeRecord } from '../../model/node-record.js';
import { ProfileError } from '../../model/profile.js';
import { profileLoss, removedCertificates } from '../../model/removals.js';
import type { TpmPolicy } from '../../model/tpm.js';
import {
  type Authorities,
  changedPaths,
  changesOf,
  hasOtherAuthority,
  replacedName,
  type UpdateContext,
} from '../../model/update-changes.js';
import type { Enrolment } from '../../run/run-context.js';
import type { KeyedStore } from '../../store/keyed-store.js';
import type { StoredDeliveries } from '../deliveries/deliveries.js';
import { unpackInput } from '../deliveries/stored-input.js';
import { effectsOf, refusedPaths } from './effects.js';
import { type PredictionContext, predictFailure } from './predict-failure.js';
import { assessmentOf, supersededUpdate, uncertainVerdict, unknown, type Verdict } from './verdict.js';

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

export interface PlanEvaluation {
  readonly authorities: Authorities;
  readonly allowRemoval?: boolean | undefined;
  /** Is filled in with the parts of the profiles that the node depends on. */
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
    const purpose = mayCallHelper ? 'PLAN' : 'ASSESSMENT';
    const { signal } = new AbortController();
    return (await this.#plan(record, { purpose, authorities: {}, allowRemoval: true, signal })).fingerprint;
  }

  /** Plans one node. @throws the store's error; the signal's reason if it is aborted */
  verdict(record: NodeRecord, evaluation: PlanEvaluation): Promise<Verdict> {
    return this.#plan(record, { ...evaluation, purpose: 'PLAN' });
  }

  async #plan(record: NodeRecord, evaluation: Evaluation): Promise<Verdict> {
    const { trust, deliveries, keyedStore, profiles } = this.#options;
    // The embedded store answers without yielding to the event loop.
    await setImmediate();
    evaluation.signal.throwIfAborted();
    if (!deliveries.isEnabled) return unknown('HELPER_NOT_CALLED');
    if (profiles?.status.publication?.whyNone) return unknown('NO_REVISION');
    const all = await deliveries.list(record.identity);
    const match = matchRecord(all, record);
    if (match === undefined) return unknown('NO_DELIVERY');
    // Another delivery's input cannot show the changes, but still shows the node's profile.
    const { input: packed, factsDigest } = match.installed ?? all.at(-1) ?? {};
    const stored = packed === undefined ? undefined : unpackInput(packed, record);
    if (stored === undefined) return whyIncomparable(match, record) ?? unknown('NO_DELIVERY');
    // A configured node can be adopted with another TPM or JWT after its delivery.
    const usesProofs = (trust.tpms ?? trust.joinRules ?? stored.join) !== undefined;
    const binding = usesProofs ? await readBinding(keyedStore, record.identity) : undefined;
    const tpm = trust.tpms && (binding?.tpm ?? null);
    const {
      fingerprint = noContent,
      digests,
      ...verdict
    } = await this.#evaluate(record, match, { ...stored, tpm, join: binding?.join }, evaluation);
    const input = inputDigest(factsDigest ?? stored.inventory.factsJson, record.labels);
    const supersedes = supersededUpdate(record, all, { ...verdict, fingerprint }, digests);
    return { ...verdict, fingerprint: { ...fingerprint, input }, supersedes };
  }

  async #evaluate(
    record: NodeRecord,
    match: DeliveryMatch,
    input: HelperInput,
    evaluation: Evaluation,
  ): Promise<Verdict & { readonly digests?: Delivery['digests'] }> {
    const { deliveries, profiles } = this.#options;
    const { purpose, allowRemoval, reads } = evaluation;
    const obstacle = whyIncomparable(match, record);
    const loss = allowRemoval ? undefined : profileLoss(match, record, profiles !== undefined);
    const reply = await this.#ask(input, record, purpose === 'PLAN' && !obstacle && !loss, evaluation);
    if (reply !== undefined && 'result' in reply) return reply;
    if (loss && !reply?.profile?.name)
      return { result: 'FAILED', ...loss, fingerprint: unknownHelperContent };
    const previousProfile = match.profile ?? record.profile;
    const profile = reply?.profile?.name;
    const hasMoved = previousProfile !== undefined && previousProfile !== (profile ?? '');
    const move = hasMoved ? { previousProfile, profile } : {};
    if (reply === undefined)
      return { ...(obstacle ?? withoutReply(match, evaluation)), ...move, fingerprint: unknownHelperContent };

    // Such a reply begins to fail when its time comes.
    if (reads && isAbsoluteExp(reply.serverClaims?.exp)) reads.isVolatile = true;
    const next = await deliveries.digest(record.identity, reply);
    const predicted = obstacle ?? this.#predict({ record, match, input, reply, next }, evaluation);
    // The denied names include the hosts of the members, which come and go.
    if (reads && predicted.reason === 'CERTIFICATE_DENIED') reads.isVolatile = true;
    // An assessment is stored, so `conditionOf` applies this to it for only as long as it holds.
    const unanswered = purpose === 'PLAN' ? uncertainVerdict(record) : undefined;
    // A predicted failure holds whichever files the node has.
    const isComparison = predicted.result === 'CHANGED' || predicted.result === 'UNCHANGED';
    const verdict = unanswered && isComparison ? unanswered : predicted;
    const changes = verdict.result === 'UNKNOWN' ? undefined : verdict;
    const withOtherCa = match.credentials
      .filter((each) => hasOtherAuthority(each, evaluation.authorities))
      .map(({ kind }) => kind);
    return {
      ...verdict,
      profile,
      ...move,
      ...(obstacle && { hiddenFailure: actionFailure(reply) }),
      fingerprint: fingerprintOf(reply, next.digests, changes, withOtherCa),
      digests: next.digests,
    };
  }

  #predict({ record, match, input, reply, next }: Evaluated, { purpose, authorities }: Evaluation): Verdict {
    const { config, trust, clock } = this.#options;
    const { granted } = match;
    const site = { authorities, now: purpose === 'PLAN' ? clock.now() : undefined };
    const profile = reply.profile?.name;
    // A dry run returns no certificate from the helper.
    const dropped = removedCertificates(match, next).filter(
      (kind) => profile || kind !== 'HELPER_CERTIFICATE',
    );
    const verdict = compare(match, { ...site, next }, dropped);
    const helperSigns = (profile ? next : match.installed)?.credentials.helperSigns === true;
    const installation = reportedFiles(record, installedRun(record));
    const update = {
      ...site,
      match,
      input,
      installation,
      managed: reply.managed,
      hasReconnectTimeout: Boolean(config.reconnect_timeout),
      next: { ...next, credentials: { ...next.credentials, helperSigns } },
    };
    const failure = predictFailure(input, reply, {
      ...trust.enrolment,
      features: config.features,
      upgradesOptional: config.upgrades_optional,
      upgradesRepository: config.upgrades_repository,
      refusedPaths: purpose === 'PLAN' ? refusedPaths(update) : [],
      version: record.version || input.inventory.version,
      now: Math.floor(clock.now() / 1_000),
    });
    // The agent cannot refuse an update that is never sent.
    if (failure && !(failure.refusedPaths && verdict.result === 'UNCHANGED')) return failure;
    if (verdict.result === 'CHANGED' && purpose === 'PLAN') return { ...verdict, effects: effectsOf(update) };
    // The condition of a helper's node rests on its last delivery, which only an update can correct.
    const isReverted =
      profile === undefined &&
      match.configurationId !== match.lastDelivered &&
      (granted === undefined || compare(match, { ...site, next: granted }).result !== 'UNCHANGED');
    return verdict.result === 'UNCHANGED' && isReverted ? unknown('NODE_REVERTED') : verdict;
  }

  /** Returns the reply, the verdict if there is none, or undefined if the helper would have to reply and may not be called. */
  async #ask(
    input: HelperInput,
    { labels }: NodeRecord,
    mayCallHelper: boolean,
    { reads, signal }: Evaluation,
  ): Promise<HelperReply | Verdict | undefined> {
    const { config, helper, siteHelper } = this.#options;
    try {
      const reply = await helper.askProfiles(input, signal, labels, reads);
      if (reply !== undefined) return reply;
    } catch (error) {
      if (!(error instanceof ProfileError)) throw error;
      const profile = error instanceof RenderError ? error.profile : undefined;
      return {
        result: 'FAILED',
        reason: error.reason,
        message: error.message,
        profile,
        ...(error.reason === 'SECRET_MISSING' && { fingerprint: withoutSecret }),
      };
    }
    if (!mayCallHelper || !config.helper_dry_run || siteHelper === undefined) return undefined;
    const json = encodeInput(input, undefined, { dryRun: true });
    const { verdict } = await siteHelper.dryRun(Buffer.from(json), signal, input.identity);
    if (verdict.kind === 'FAILED')
      return {
        result: 'FAILED',
        reason: verdict.reason,
        message: verdict.message,
        fingerprint: failedDryRun,
      };
    // The helper signs nothing in a dry run, so these are at best placeholders.
    return { ...verdict.reply, certificate: '', key: undefined };
  }
}

/** Returns the reason with which a plan reports a reply that configures nothing. */
function actionFailure({ refuse, defer, shutdown }: HelperReply): string | undefined {
  if (refuse) return 'NODE_REFUSED';
  if (defer) return 'DEFERRED';
  return shutdown ? 'NOT_UPDATABLE' : undefined;
}

function whyIncomparable({ installed }: DeliveryMatch, { installation }: NodeRecord): Verdict | undefined {
  if (installed === undefined) return unknown('NO_DELIVERY');
  if (installation?.awaitsInspection) return unknown('INSPECTION_PENDING');
  return installed.input === undefined ? unknown('INPUT_TOO_LARGE') : undefined;
}

function withoutReply(match: DeliveryMatch, { purpose, authorities }: Evaluation): Verdict {
  if (purpose === 'PLAN') return unknown('HELPER_NOT_CALLED');
  if (match.isRefused) return { result: 'REFUSED', reason: 'NODE_REFUSED' };
  if (match.granted === undefined) return unknown('NO_DELIVERY');
  const verdict = compare(match, { authorities, now: undefined, next: match.granted });
  return { message: "it has the helper's last delivery", ...verdict };
}

/** @param dropped the certificates that the update removes, which the digests do not always show */
function compare(
  match: DeliveryMatch,
  context: UpdateContext,
  dropped: readonly CredentialId[] = [],
): Verdict {
  const { installed } = match;
  if (installed === undefined || !hasKnownFiles(installed) || !hasKnownFiles(context.next))
    return unknown('NO_DELIVERY');
  if (context.next.digestKey !== installed.digestKey) return unknown('DIGEST_KEY_CHANGED');
  const found = changesOf(match, context);
  const removed = [...new Set([...found.removed, ...dropped.map(replacedName)])].sort();
  const changes = { ...found, removed };
  return { result: changedPaths(changes).length > 0 ? 'CHANGED' : 'UNCHANGED', ...changes };
}
