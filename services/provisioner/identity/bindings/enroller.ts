// Decides whether a machine with a node key gets its name, and stores the binding.

import type { Clock } from '../../../../shared/async/clock.js';
import { messageOf } from '../../../../shared/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import {
  emptyHelperClaimsJson,
  type ProvisioningClaims,
} from '../../../../shared/trust/provisioning-token.js';
import type { Secret } from '../../../../shared/trust/secret.js';
import type { TpmSubject } from '../../../../shared/trust/tpm.js';
import {
  type Applicant,
  accessOf,
  type Binding,
  type BindingChange,
  keyMismatch,
  type Machine,
  type NodeKeysMode,
  needsTpm,
  type Rejection,
  tpmListChanged,
} from '../../model/binding.js';
import type { EventSink } from '../../model/event.js';
import type { CallLimits, NodeAgent } from '../../model/node-agent.js';
import type { FailureReason } from '../../model/outcome.js';
import type { EnrolResult, RunBindings } from '../../model/run-bindings.js';
import { type TpmFailure, tpmReasons, type VerifiedTpm } from '../../model/tpm.js';
import { checkToken, readApprovedToken, type TokenTrust } from '../../run/token-check.js';
import type { KeyedStore } from '../../store/keyed-store.js';
import { attest } from '../attestation/attest.js';
import type { TpmList } from '../attestation/tpm-list.js';
import { bindingChanged } from './binding-event.js';
import type { Bindings, NewBinding } from './bindings.js';
import type { EnrolmentSwitch } from './enrolment-switch.js';
import type { KeyRefusals } from './key-refusals.js';
import type { Reservations } from './reservations.js';
import { hasUse, spendUse } from './token-uses.js';

export interface EnrollerOptions {
  readonly mode: NodeKeysMode;
  readonly tpms?: Pick<TpmList, 'covers' | 'hashOf' | 'authoritiesFor'> | undefined;
  readonly bindings: Bindings;
  readonly reservations: Reservations;
  readonly store: KeyedStore;
  readonly enrolmentSwitch: EnrolmentSwitch;
  /** Resolves once this process would have noticed that the store has failed over. */
  readonly verifyStore: () => Promise<void>;
  readonly trust: TokenTrust;
  readonly refusals: KeyRefusals;
  /** Called when a valid token claims a free name, whether or not its machine then enrols. */
  readonly onClaim?: (identity: Identity, ephemeralMs: number | undefined) => void;
  readonly events: EventSink;
  readonly clock: Clock;
}

const storeRetryMs = 5_000;

/** Ends an update without a change. */
class RejectedError extends Error {
  override readonly name = 'RejectedError';
  readonly reason: FailureReason | 'APPROVAL_REQUIRED' | 'ENROLMENT_CLOSED';

  constructor({ reason, message }: Pick<RejectedError, 'reason' | 'message'>) {
    super(message);
    this.reason = reason;
  }
}

/** Ends an update without a change. The attestation is slow, so it must not hold up the name's other updates. */
class AttestationDueError extends Error {
  override readonly name = 'AttestationDueError';
}

export class Enroller implements RunBindings {
  readonly mode: NodeKeysMode;
  readonly tpms: EnrollerOptions['tpms'];
  readonly #options: EnrollerOptions;

  constructor(options: EnrollerOptions) {
    this.mode = options.mode;
    this.tpms = options.tpms;
    this.#options = options;
  }

  /** @param isConfigured true for an adoption */
  async enrol(node: Applicant, token: Secret | undefined, isConfigured = false): Promise<EnrolResult> {
    const { bindings, reservations, refusals, events } = this.#options;
    try {
      const { before, after } = await bindings.update(node.identity, (current) =>
        this.#decide(current, node, token, isConfigured),
      );
      if (before?.nodeKey !== node.nodeKey) {
        const change: BindingChange =
          before !== undefined ? 'REBOUND' : isConfigured ? 'ADOPTED' : 'ENROLLED';
        events.publish(bindingChanged(node.identity, change, { before, after }));
      }
      return { kind: 'BOUND', claimsJson: after?.claims ?? emptyHelperClaimsJson(), tpm: after?.tpm };
    } catch (error) {
      if (error instanceof AttestationDueError) return { kind: 'ATTESTATION_DUE' };
      if (error instanceof RejectedError) {
        const { reason, message } = error;
        refusals.record(node, { reason, message, hasValidToken: waitsForOperator(reason) });
        if (tpmReasons.some((each) => each === reason)) {
          await this.withdraw(node);
          if (reservations.get(node.identity) === node.nodeKey) reservations.release(node.identity);
        }
      }
      return toRejection(error);
    }
  }

  attest(
    agent: NodeAgent,
    subject: TpmSubject & Machine,
    limits: CallLimits,
  ): Promise<VerifiedTpm | TpmFailure> {
    const hash = this.tpms?.hashOf(subject.identity) ?? '';
    const authorities = this.tpms?.authoritiesFor(subject.identity);
    return attest(agent.tpm, subject, { hash, authorities, now: this.#options.clock.now() }, limits);
  }

  async settle(node: Machine): Promise<Rejection | undefined> {
    const { bindings } = this.#options;
    try {
      // A run that uses no key must not depend on the store.
      if (node.nodeKey === undefined) return void this.#accessOf(bindings.get(node.identity), node);
      await bindings.update(node.identity, (current) => {
        if (this.#accessOf(current, node) !== 'BOUND') throw new RejectedError(keyMismatch(node));
        if (needsTpm(current, node.identity, this)) throw new AttestationDueError();
        const isSettled = !current?.provisional && !current?.unusedApproval;
        return isSettled ? current : { ...current, provisional: undefined, unusedApproval: undefined };
      });
      return undefined;
    } catch (error) {
      return toRejection(error);
    }
  }

  /** If the store fails, the node's next run tries again. */
  async withdraw({ identity, nodeKey }: Machine): Promise<void> {
    const { bindings, events } = this.#options;
    const updated = await bindings
      .update(identity, (current) => {
        if (current === undefined || current.retired !== undefined || current.nodeKey !== nodeKey)
          return current;
        if (current.provisional) return undefined;
        return needsTpm(current, identity, this) ? current.unusedApproval?.replaced : current;
      })
      .catch(() => undefined);
    if (updated !== undefined && updated.before !== updated.after)
      events.publish(bindingChanged(identity, 'WITHDRAWN', updated));
  }

  #accessOf(binding: Binding | undefined, node: Machine) {
    const access = accessOf(binding, node, this, this.#options.clock.now());
    if (typeof access === 'object') throw new RejectedError(access);
    return access;
  }

  async #decide(
    current: Binding | undefined,
    node: Applicant,
    token: Secret | undefined,
    isConfigured: boolean,
  ): Promise<NewBinding | undefined> {
    const { trust, store, clock } = this.#options;
    if (this.#accessOf(current, node) === 'BOUND') {
      const tpm = needsTpm(current, node.identity, this) ? this.#verifiedTpm(node) : current?.tpm;
      const used =
        current?.unusedApproval || tpm !== current?.tpm
          ? { ...current, tpm, unusedApproval: undefined }
          : current;
      if (current === undefined || current.claims !== undefined) return used;
      // An approval admits the node whatever its token's state. The token still supplies the claims, and loses a use.
      const claims = await readApprovedToken(trust, token, node.identity);
      if (claims === undefined) return used;
      await spendUse(store, claims, node);
      return { ...used, ...fromToken(claims, current.unusedApproval?.replaced) };
    }
    const claims = await checkToken(trust, token, node.identity);
    if ('kind' in claims) throw new RejectedError(claims);
    if (current === undefined) this.#options.onClaim?.(node.identity, fromToken(claims).ephemeralMs);
    const hasWindow = (current?.rebindUntil ?? 0) > clock.now();
    if (current !== undefined && !hasWindow && !claims.isRebindable)
      throw new RejectedError(keyMismatch(node));
    const tpm = needsTpm(undefined, node.identity, this) ? this.#verifiedTpm(node) : undefined;
    await this.#admit(node, claims, current === undefined);
    const provisional = (current === undefined && !isConfigured) || undefined;
    return { nodeKey: node.nodeKey, boundAt: clock.now(), provisional, tpm, ...fromToken(claims, current) };
  }

  #verifiedTpm({ identity, attestation }: Applicant): VerifiedTpm {
    const hash = this.tpms?.hashOf(identity);
    if (hash === undefined) {
      const message = `attestation.required is on, and attestation.tpm has no row for ${identity}`;
      throw new RejectedError({ reason: 'TPM_NOT_LISTED', message });
    }
    if (attestation !== undefined && 'reason' in attestation) throw new RejectedError(attestation);
    if (attestation?.ekSha256 !== hash) throw new AttestationDueError();
    return attestation;
  }

  /** Applies the limits of the site and of the token, and spends a use. */
  async #admit(node: Applicant, claims: ProvisioningClaims, isNewName: boolean): Promise<void> {
    const { bindings, store, enrolmentSwitch, verifyStore } = this.#options;
    const reject = (reason: RejectedError['reason'], message: string) =>
      new RejectedError({ reason, message });
    const exhausted = () => reject('TOKEN_EXHAUSTED', `the token's limit of ${claims.maxUses} is reached`);
    if (isNewName && bindings.isFull) throw reject('BINDINGS_LIMIT', bindingsLimitMessage);
    if (!(await hasUse(store, claims, node))) throw exhausted();
    if (claims.requiresApproval)
      throw reject('APPROVAL_REQUIRED', `the node key ${node.nodeKey} waits for an operator's approval`);
    await verifyStore();
    if (!(await enrolmentSwitch.allows()))
      throw reject('ENROLMENT_CLOSED', 'enrolment is closed after a restore or a failover of the store');
    if (!(await spendUse(store, claims, node))) throw exhausted();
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

/** These reasons are given only after the token has been checked. */
function waitsForOperator(reason: string): reason is 'APPROVAL_REQUIRED' | 'ENROLMENT_CLOSED' {
  return reason === 'APPROVAL_REQUIRED' || reason === 'ENROLMENT_CLOSED';
}

/** Neither waiting for an operator nor a failing store counts against the node. */
function toRejection(error: unknown): Rejection {
  if (error instanceof AttestationDueError) return tpmListChanged;
  if (!(error instanceof RejectedError)) {
    const message = `cannot use the store of bindings: ${messageOf(error)}`;
    return { kind: 'DEFERRED', by: 'ENROLMENT', message, retryAfterMs: storeRetryMs };
  }
  const { reason, message } = error;
  return waitsForOperator(reason)
    ? { kind: 'DEFERRED', by: 'ENROLMENT', message, retryAfterMs: undefined }
    : { kind: 'FAILED', reason, message };
}
