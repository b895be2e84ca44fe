// Decides whether a machine with a node key gets its name, and stores the binding.

import type { Identity } from '../../../../shared/model/identity.ts';
import {
  emptyHelperClaimsJson,
  type ProvisioningClaims,
} from '../../../../shared/trust/provisioning-token.ts';
import type { TokenNames } from '../../../../shared/trust/revoked-tokens.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import { checkToken, readApprovedToken, type TokenTrust } from '../../cycle/run/token-check.ts';
import {
  type Applicant,
  accessOf,
  type Binding,
  type BindingChange,
  enrolmentClosures,
  isSettled,
  keyMismatch,
  type Machine,
  type NodeKeysMode,
  needsJwt,
  needsProof,
  type Rejection,
} from '../../model/binding.ts';
import type { CallLimits } from '../../model/node-agent.ts';
import type { RecordOf } from '../../model/node-record.ts';
import type { EnrolResult, ProofDue, Prover, RunBindings } from '../../model/run-bindings.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { bindingChanged } from './binding-event.ts';
import type { Bindings, NewBinding } from './bindings.ts';
import type { EnrolmentSwitch } from './enrolment-switch.ts';
import {
  namesOfToken,
  type RevocationEffect,
  revocationEffect,
  unconfiguredOf,
  withOverride,
} from './first-configuration.ts';
import { IssuerBackoff } from './issuer-backoff.ts';
import type { KeyRefusals } from './key-refusals.ts';
import { checkProofs, checkTokenRule, isFailedProof, type ProofPolicy, requestProof } from './proofs.ts';
import { deferral, ProofDueError, RejectedError, toRejection, waitsForOperator } from './rejections.ts';
import type { Reservations } from './reservations.ts';
import { describeExhaustion, hasUse, spendUse } from './token-uses.ts';

export interface EnrollerOptions extends ProofPolicy, Pick<Runtime, 'clock' | 'events'> {
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly bindings: Bindings;
  readonly reservations: Reservations;
  readonly store: KeyedStore;
  readonly enrolmentSwitch: EnrolmentSwitch;
  /** Resolves once this process would have noticed that the store has failed over. */
  readonly verifyStore: () => Promise<void>;
  readonly trust: TokenTrust;
  readonly recordOf: RecordOf;
  readonly refusals: KeyRefusals;
  /** Called when a valid token claims a free name, whether or not its machine then enrols. */
  readonly onClaim?: (identity: Identity, ephemeralMs: number | undefined) => void;
}

export class Enroller implements RunBindings {
  readonly mode: NodeKeysMode;
  readonly tpms: EnrollerOptions['tpms'];
  readonly joinRules: EnrollerOptions['joinRules'];
  readonly #options: EnrollerOptions;
  readonly #issuerBackoff = new IssuerBackoff();

  constructor(options: EnrollerOptions) {
    this.mode = options.mode;
    this.tpms = options.tpms;
    this.joinRules = options.joinRules;
    this.#options = options;
  }

  /** @param isConfigured true for an adoption */
  async enrol(node: Applicant, token: Secret | undefined, isConfigured = false): Promise<EnrolResult> {
    const { bindings, events } = this.#options;
    try {
      const { before, after } = await bindings.update(node.identity, (current) =>
        this.#decide(current, node, token, isConfigured),
      );
      if (before?.nodeKey !== node.nodeKey) {
        const change: BindingChange =
          before !== undefined ? 'REBOUND' : isConfigured ? 'ADOPTED' : 'ENROLLED';
        events.publish(bindingChanged(node.identity, change, { before, after }));
      }
      return {
        kind: 'BOUND',
        claimsJson: after?.claims ?? emptyHelperClaimsJson(),
        tpm: after?.tpm,
        join: after?.join,
      };
    } catch (error) {
      if (error instanceof ProofDueError) return error.due;
      if (error instanceof RejectedError) return await this.#reject(node, error, namesOfToken(token));
      return toRejection(error);
    }
  }

  prove(due: ProofDue, prover: Prover, limits: CallLimits): Promise<Applicant> {
    return requestProof(this, due, prover, limits, this.#options.clock.now());
  }

  async settle(node: Machine): Promise<Rejection | undefined> {
    const { bindings } = this.#options;
    try {
      if (node.nodeKey === undefined) return void (await this.#admitKeyless(node));
      await bindings.update(node.identity, (current) => {
        if (this.#accessOf(current, node) !== 'BOUND' || current === undefined)
          throw new RejectedError(keyMismatch(node));
        const effect = this.#revocationEffect(current, node);
        if (effect.kind === 'STOPPED') throw new RejectedError(effect);
        checkProofs(this, current, { identity: node.identity });
        if (isSettled(current)) return current;
        const unconfigured = unconfiguredOf(current, this.#options.recordOf(node.identity));
        return { ...current, unconfigured, provisional: undefined, unusedApproval: undefined };
      });
      return undefined;
    } catch (error) {
      return toRejection(error);
    }
  }

  /** If the store fails, the node's confirmation tries again. */
  async markConfigured({ identity, nodeKey }: Machine): Promise<void> {
    const { bindings } = this.#options;
    if (bindings.get(identity)?.unconfigured === undefined) return;
    await bindings
      .update(identity, (current) =>
        current?.unconfigured && current.nodeKey === nodeKey
          ? { ...current, unconfigured: undefined }
          : current,
      )
      .catch(() => {});
  }

  /** If the store fails, the node's next run tries again. */
  async withdraw({ identity, nodeKey }: Machine): Promise<void> {
    const { bindings, events } = this.#options;
    const updated = await bindings
      .update(identity, (current) => {
        if (current === undefined || current.retired !== undefined || current.nodeKey !== nodeKey)
          return current;
        if (current.provisional) return undefined;
        return needsProof(current, identity, this) ? current.unusedApproval?.replaced : current;
      })
      .catch(() => undefined);
    if (updated !== undefined && updated.before !== updated.after)
      events.publish(bindingChanged(identity, 'WITHDRAWN', updated));
  }

  /** A run that uses no key depends on the store only if an empty one is closed, because its name may have been bound. */
  async #admitKeyless(node: Machine): Promise<void> {
    const { bindings, enrolmentSwitch } = this.#options;
    this.#accessOf(bindings.get(node.identity), node);
    if (await enrolmentSwitch.isUnopened())
      throw new RejectedError({
        reason: 'ENROLMENT_CLOSED',
        message: enrolmentClosures[enrolmentSwitch.closure ?? 'NEW'],
      });
  }

  /** Lists the machine as refused. If it has not proved itself, another machine can then try the name. */
  async #reject(node: Applicant, error: RejectedError, token: TokenNames | undefined): Promise<Rejection> {
    const { reservations, refusals } = this.#options;
    const { reason, message } = error;
    refusals.record(node, { reason, message, token, hasValidToken: waitsForOperator(reason) });
    const isOutage = reason === 'ISSUER_UNAVAILABLE';
    const hasFailed = isFailedProof(reason);
    if (hasFailed) await this.withdraw(node);
    if (reason === 'TOKEN_REVOKED') await this.#recordToken(node, token);
    const isReserved = reservations.get(node.identity) === node.nodeKey;
    if (isReserved && (hasFailed || isOutage)) reservations.release(node.identity);
    return isOutage ? deferral(reason, message, this.#issuerBackoff.next(node)) : toRejection(error);
  }

  /** Stores the first token that an approved machine presents. If the store fails, its next run tries again. */
  async #recordToken({ identity, nodeKey }: Machine, token: TokenNames | undefined): Promise<void> {
    await this.#options.bindings
      .update(identity, (current) => {
        if (token === undefined || current?.nodeKey !== nodeKey || !current?.unusedApproval) return current;
        return current.unconfigured?.token
          ? current
          : { ...current, unconfigured: { ...current.unconfigured, token } };
      })
      .catch(() => {});
  }

  #accessOf(binding: Binding | undefined, node: Machine) {
    const access = accessOf(binding, node, this, this.#options.clock.now());
    if (typeof access === 'object') throw new RejectedError(access);
    return access;
  }

  #revocationEffect(binding: Binding, { identity }: Machine, presented?: TokenNames): RevocationEffect {
    const { tokenRevocations, recordOf } = this.#options;
    return revocationEffect(tokenRevocations, binding, recordOf(identity), presented);
  }

  async #decide(
    current: Binding | undefined,
    node: Applicant,
    token: Secret | undefined,
    isConfigured: boolean,
  ): Promise<NewBinding | undefined> {
    const { trust, clock } = this.#options;
    const access = this.#accessOf(current, node);
    if (current !== undefined && access === 'BOUND')
      return await this.#decideBound(current, node, token, isConfigured);
    const claims = await checkToken(trust, token, node.identity);
    if ('kind' in claims) throw new RejectedError(claims);
    if (claims.joinRule !== undefined) checkTokenRule(this, claims.joinRule, node.identity);
    if (current === undefined) this.#options.onClaim?.(node.identity, fromToken(claims).ephemeralMs);
    const hasWindow = (current?.rebindUntil ?? 0) > clock.now();
    if (current !== undefined && !hasWindow && !claims.isRebindable)
      throw new RejectedError(keyMismatch(node));
    const proofs = checkProofs(this, undefined, node, claims.joinRule);
    await this.#admit(node, claims, current === undefined);
    const provisional = (current === undefined && !isConfigured) || undefined;
    return {
      nodeKey: node.nodeKey,
      boundAt: clock.now(),
      provisional,
      unconfigured: isConfigured ? undefined : {},
      ...proofs,
      ...fromToken(claims, current),
    };
  }

  /** Applies revocations to a binding that already has the machine's key. */
  async #decideBound(
    current: Binding,
    node: Applicant,
    token: Secret | undefined,
    isConfigured: boolean,
  ): Promise<NewBinding> {
    const unconfigured = unconfiguredOf(current, this.#options.recordOf(node.identity));
    if (unconfigured === undefined) return await this.#complete(current, node, token);
    const presented = namesOfToken(token);
    const effect = this.#revocationEffect(current, node, presented);
    if (effect.kind !== 'NONE') {
      const claims = await checkToken(this.#options.trust, token, node.identity);
      if (effect.kind === 'STOPPED') {
        if ('kind' in claims) throw new RejectedError(effect);
        return await this.#replaceToken(current, node, claims, false);
      }
      const hasNewToken = current.token !== undefined && current.token !== presented?.fingerprint;
      if (hasNewToken && !('kind' in claims)) return await this.#replaceToken(current, node, claims, true);
    }
    const completed = await this.#complete(current, node, token);
    const isVerifiedAndRunning = isConfigured && unconfigured.verifiedAt !== undefined;
    if (isVerifiedAndRunning) return { ...completed, unconfigured: undefined };
    const isRecorded = presented === undefined || presented.fingerprint === completed.token;
    const otherToken = isRecorded ? unconfigured.token : (unconfigured.token ?? presented);
    if (completed === current && otherToken === unconfigured.token) return withOverride(current, effect);
    return withOverride({ ...completed, unconfigured: { ...unconfigured, token: otherToken } }, effect);
  }

  /** Replaces a revoked token's claims with a valid token's. Its limits apply unless the machine's key is approved. */
  async #replaceToken(
    current: Binding,
    node: Applicant,
    claims: ProvisioningClaims,
    isApproved: boolean,
  ): Promise<NewBinding> {
    if (claims.joinRule !== undefined) checkTokenRule(this, claims.joinRule, node.identity);
    const proofs = checkProofs(this, undefined, node, claims.joinRule);
    if (isApproved) await spendUse(this.#options.store, claims, node);
    else await this.#admit(node, claims, false);
    const terms = fromToken(claims, current.provisional ? undefined : current);
    return { ...current, ...proofs, ...terms, unusedApproval: undefined, unconfigured: {} };
  }

  /** Completes a binding that already has the machine's key. */
  async #complete(current: Binding, node: Applicant, token: Secret | undefined): Promise<NewBinding> {
    const { trust, store } = this.#options;
    const readsToken = current.claims === undefined || needsJwt(current, node.identity, this);
    const claims = readsToken ? await readApprovedToken(trust, token, node.identity) : undefined;
    const proofs = checkProofs(this, current, node, claims?.joinRule);
    const isChanged = current.unusedApproval || proofs.tpm !== current.tpm || proofs.join !== current.join;
    const used = isChanged ? { ...current, ...proofs, unusedApproval: undefined } : current;
    if (current.claims !== undefined || claims === undefined) return used;
    // An approval admits the node even if its token has expired. The token still supplies the claims, and loses a use.
    await spendUse(store, claims, node);
    return { ...used, ...fromToken(claims, current.unusedApproval?.replaced) };
  }

  /** Applies the limits of the site and of the token, and spends a use. */
  async #admit(node: Applicant, claims: ProvisioningClaims, isNewName: boolean): Promise<void> {
    const { bindings, store, enrolmentSwitch, verifyStore } = this.#options;
    const reject = (reason: RejectedError['reason'], message: string) =>
      new RejectedError({ reason, message });
    const exhausted = async () => reject('TOKEN_EXHAUSTED', await describeExhaustion(store, claims));
    if (isNewName && bindings.isFull) throw reject('BINDINGS_LIMIT', bindingsLimitMessage);
    if (!(await hasUse(store, claims, node))) throw await exhausted();
    if (claims.requiresApproval)
      throw reject('APPROVAL_REQUIRED', `the node key ${node.nodeKey} waits for an operator's approval`);
    await verifyStore();
    if (!(await enrolmentSwitch.allows()))
      throw reject('ENROLMENT_CLOSED', enrolmentClosures[enrolmentSwitch.closure ?? 'RESTORED']);
    if (!(await spendUse(store, claims, node))) throw await exhausted();
  }
}

export const bindingsLimitMessage =
  'the site has as many bindings as records.max_count allows; forget unused names, or raise it';

/** @param replaced the binding of the machine's predecessor. A permanent name never becomes ephemeral. */
function fromToken(claims: ProvisioningClaims, replaced?: Binding): NewBinding {
  const { fingerprint, forHelperJson, isRebindable, ephemeralSeconds } = claims;
  const isPermanent = ephemeralSeconds === undefined || (replaced && replaced.ephemeralMs === undefined);
  const ephemeralMs = isPermanent ? undefined : ephemeralSeconds * 1000;
  return { token: fingerprint, claims: forHelperJson, rebindable: isRebindable || undefined, ephemeralMs };
}
