// Executes an operator's commands for names: approve, retire, forget, allow a rebind, and open enrolment.
//
// Approving and opening need `node_keys`. Retiring and forgetting work with every value of that setting.

import type { Identity } from '../../../../shared/model/identity.ts';
import type { Refusal } from '../../../../shared/refusals/recent-refusals.ts';
import type { KeyFingerprint } from '../../../../shared/trust/node-key.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { Confirmations } from '../../cycle/confirmations.ts';
import type { Scheduler } from '../../cycle/queue/scheduler.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import type { Binding, NodeKeysMode, Unconfigured } from '../../model/binding.ts';
import { ControlError, refuseIfRetired } from '../../model/control-error.ts';
import type { Deliveries } from '../../model/delivery.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { Adoption } from './adoption.ts';
import { bindingChanged } from './binding-event.ts';
import { asRetired, type Bindings, type NewBinding, type Updated } from './bindings.ts';
import { bindingsLimitMessage } from './enroller.ts';
import type { EnrolmentSwitch } from './enrolment-switch.ts';
import { revocationEffect, unconfiguredOf, withOverride } from './first-configuration.ts';
import type { KeyRefusals, PendingMachine } from './key-refusals.ts';
import type { BindingPublisher } from './publisher.ts';
import type { UnknownNodes } from './unknown-nodes.ts';

export interface BindingCommandsOptions extends Pick<Runtime, 'clock' | 'events'> {
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly mode: NodeKeysMode;
  readonly bindings: Bindings;
  readonly enrolmentSwitch: EnrolmentSwitch;
  readonly keyRefusals: KeyRefusals;
  readonly unknownNodes: Pick<UnknownNodes, 'names' | 'forget'>;
  readonly refusals: Pick<SiteRefusals, 'list'>;
  readonly publisher: BindingPublisher;
  readonly adoption: Adoption;
  readonly scheduler: Pick<Scheduler, 'hostReader' | 'requests'>;
  readonly confirmations: Pick<Confirmations, 'forget'>;
  readonly records: Pick<NodeRecords, 'get' | 'flushBriefly'>;
  readonly deliveries: Pick<Deliveries, 'amend'> & { forget(identity: Identity): Promise<void> };
}

export interface Approval {
  readonly identity: Identity;
  readonly nodeKey: KeyFingerprint | undefined;
  /** True if the operator has not compared `nodeKey` with the machine's. */
  readonly unverified: boolean;
}

export interface Approved extends Updated {
  readonly wasPending: boolean;
  /** True if the machine is known to have a revoked token, which no longer stops it. */
  readonly overridesRevocation: boolean;
}

/** Methods throw a ControlError if the command is refused, and otherwise the store's error. */
export class BindingCommands {
  readonly #options: BindingCommandsOptions;

  constructor(options: BindingCommandsOptions) {
    this.#options = options;
  }

  async approve(approval: Approval, by: string): Promise<Approved> {
    const { bindings, keyRefusals, publisher, scheduler, records, tokenRevocations, events, clock } =
      this.#options;
    const { identity } = approval;
    this.#requireNodeKeys();
    const { machines } = await keyRefusals.pending(identity);
    // Ties the store to the event log, so that a restore is noticed on a site that enrols only by approval.
    await this.#options.enrolmentSwitch.allows();
    let refusal: Refusal | undefined;
    const updated = await bindings.update(identity, async (current) => {
      refuseIfRetired(identity, current);
      const isVerified = approval.nodeKey !== undefined && !approval.unverified;
      const refusals = keyRefusals.withToken(identity);
      if (!isVerified) this.#refuseRevoked(approval, current, machines, refusals);
      const nodeKey = keyToApprove(approval, current, machines);
      refusal = refusals.find((each) => each.nodeKey === nodeKey);
      const recorded = current?.nodeKey === nodeKey ? current.unconfigured?.token : undefined;
      const unconfigured = {
        token: recorded ?? refusal?.token,
        verifiedAt: isVerified ? clock.now() : undefined,
      };
      if (current === undefined && bindings.isFull)
        throw new ControlError('NOT_NOW', 'BINDINGS_LIMIT', bindingsLimitMessage);
      if (current?.nodeKey === nodeKey && !current.provisional)
        return this.#approveAgain(identity, current, unconfigured, by);
      // Another machine needs a reply that accepts it before it can renew its predecessor's credentials.
      if (current !== undefined && current.nodeKey !== nodeKey)
        await this.#options.deliveries.amend(identity, (each) => ({ ...each, refused: true }));
      const replaced = current?.provisional
        ? undefined
        : current?.unusedApproval
          ? current.unusedApproval.replaced
          : current;
      const approved = { nodeKey, boundAt: clock.now(), approvedBy: by, provisional: undefined };
      // This undoes an approval that was never used, so the node needs no proof.
      if (replaced?.nodeKey === nodeKey)
        return { ...this.#approveAgain(identity, replaced, unconfigured, by), ...approved };
      // A replacement inherits the node's claims, but not those of a machine that was never configured.
      const claims = current?.provisional ? undefined : current?.claims;
      // The name stays ephemeral even if the machine never comes back to use the approval.
      const ephemeralMs =
        current === undefined ? this.#options.records.get(identity)?.ephemeralMs : undefined;
      const kept = current?.nodeKey === nodeKey ? current : { claims, ephemeralMs };
      return this.#withOverride(identity, {
        ...kept,
        ...approved,
        unconfigured,
        unusedApproval: { replaced },
      });
    });
    const { before, after } = updated;
    const host = scheduler.hostReader.get(identity);
    if (host?.node.nodeKey !== after?.nodeKey || host?.state === 'BACKING_OFF')
      scheduler.requests.release(identity, by);
    if (before !== after) events.publish(bindingChanged(identity, 'APPROVED', updated, by));
    publisher.changed(identity, true);
    const isListed = machines.some((each) => each.refusal.nodeKey === after?.nodeKey);
    const effect = after && revocationEffect(tokenRevocations, after, records.get(identity));
    return {
      ...updated,
      wasPending: isListed || refusal?.reason === 'TOKEN_REVOKED',
      overridesRevocation: effect?.kind === 'OVERRIDDEN',
    };
  }

  /** Only a fingerprint that the operator has compared approves a machine whose token is revoked. */
  #refuseRevoked(
    { identity, nodeKey }: Approval,
    current: Binding | undefined,
    machines: readonly PendingMachine[],
    refusals: readonly Refusal[],
  ): void {
    const { tokenRevocations, records } = this.#options;
    const key = nodeKey ?? machines[0]?.refusal.nodeKey ?? current?.nodeKey ?? refusals[0]?.nodeKey;
    const isRevoked =
      current !== undefined && current.nodeKey === key
        ? revocationEffect(tokenRevocations, current, records.get(identity)).kind === 'STOPPED'
        : refusals.find((each) => each.nodeKey === key)?.reason === 'TOKEN_REVOKED';
    if (!isRevoked) return;
    const message = `cannot approve ${identity} without a fingerprint, because it has used a revoked token; if the machine is yours, pass the node key that "slipway agent status" shows on it`;
    throw new ControlError('NOT_NOW', 'FINGERPRINT_REQUIRED', message);
  }

  /** Renews the approval of a key that has no configuration yet, so that it overrides earlier revocations. */
  #approveAgain(identity: Identity, binding: Binding, { verifiedAt }: Unconfigured, by: string): NewBinding {
    const unconfigured = unconfiguredOf(binding, this.#options.records.get(identity));
    if (unconfigured === undefined || verifiedAt === undefined) return binding;
    return this.#withOverride(identity, {
      ...binding,
      approvedBy: by,
      unconfigured: { ...unconfigured, verifiedAt },
    });
  }

  #withOverride(identity: Identity, approved: NewBinding): NewBinding {
    const { tokenRevocations, records } = this.#options;
    return withOverride(approved, revocationEffect(tokenRevocations, approved, records.get(identity)));
  }

  async retire(identity: Identity, by: string): Promise<Updated> {
    const { bindings, records, events, clock, enrolmentSwitch } = this.#options;
    // A restored store may lack the name, and a lost retirement must be repeated before its node returns.
    const isKnown = enrolmentSwitch.closure === 'RESTORED' || (await this.#isKnown(identity));
    const updated = await bindings.update(identity, (current) => {
      if (current === undefined && !isKnown) throw unknownName('retire', identity);
      if (current?.retired !== undefined) return current;
      return asRetired(current, { at: clock.now(), by });
    });
    void this.#evict(identity, by);
    if (updated.before !== updated.after) events.publish(bindingChanged(identity, 'RETIRED', updated, by));
    else this.markRetired(identity);
    await records.flushBriefly();
    return updated;
  }

  async forget(identity: Identity, by: string): Promise<void> {
    const { bindings, publisher, records, events } = this.#options;
    const isKnown = await this.#isKnown(identity);
    this.#options.adoption.cancel(identity);
    const updated = await bindings.update(identity, () => undefined);
    // Discovery may have a binding that the store has lost.
    publisher.changed(identity);
    if (updated.before === undefined && !isKnown) throw unknownName('forget', identity);
    // The end of a run would create the record again.
    await this.#evict(identity, by);
    events.publish(bindingChanged(identity, 'FORGOTTEN', updated, by));
    await records.flushBriefly();
    await this.#options.deliveries.forget(identity);
    await this.#options.unknownNodes.forget(identity);
  }

  /** @param ms 0 closes an open window */
  async allowRebind(identity: Identity, ms: number, by: string): Promise<Updated> {
    const { bindings, events, clock } = this.#options;
    const updated = await bindings.update(identity, (current) => {
      refuseIfRetired(identity, current);
      if (current === undefined)
        throw new ControlError(
          'NOT_NOW',
          'NOT_BOUND',
          `${identity} is not bound to a node key, so there is nothing to replace`,
        );
      return { ...current, rebindUntil: ms === 0 ? undefined : clock.now() + ms };
    });
    events.publish(bindingChanged(identity, 'REBIND_ALLOWED', updated, by));
    return updated;
  }

  /** Returns false if enrolment was already open. */
  async openEnrolment(by: string): Promise<boolean> {
    this.#requireNodeKeys();
    const wasClosed = await this.#options.enrolmentSwitch.open();
    if (wasClosed) this.#options.events.publish({ type: 'ENROLMENT_OPENED', by });
    return wasClosed;
  }

  /** Emits the event for a retirement that the record lacks, because a process stopped after storing it. */
  markRetired(identity: Identity): void {
    const { bindings, records, events } = this.#options;
    const [binding, record] = [bindings.get(identity), records.get(identity)];
    if (binding?.retired === undefined || record === undefined || record.retiredAt !== undefined) return;
    events.publish(
      bindingChanged(identity, 'RETIRED', { before: binding, after: binding }, binding.retired.by),
    );
  }

  /** Stops all work on the node. Resolves when its run, if it has one, has ended. */
  async #evict(identity: Identity, by: string): Promise<void> {
    const { scheduler, confirmations } = this.#options;
    await scheduler.requests.release(identity, by)?.run?.outcome;
    confirmations.forget((each) => each === identity);
  }

  /** A mistyped name must not look like a success. */
  async #isKnown(identity: Identity): Promise<boolean> {
    const { bindings, records, refusals, unknownNodes } = this.#options;
    if ((bindings.get(identity) ?? records.get(identity)) !== undefined) return true;
    if (unknownNodes.names.includes(identity)) return true;
    return (await refusals.list({ identity, limit: 1 })).refusals.length > 0;
  }

  #requireNodeKeys(): void {
    if (this.#options.mode === 'off')
      throw new ControlError(
        'NOT_NOW',
        'NODE_KEYS_OFF',
        "node_keys is off, so names are not bound; set it to optional in the provisioner's configuration",
      );
  }
}

function keyToApprove(
  { identity, nodeKey, unverified }: Approval,
  current: Binding | undefined,
  machines: readonly PendingMachine[],
): KeyFingerprint {
  if (nodeKey !== undefined && (!unverified || nodeKey === current?.nodeKey)) return nodeKey;
  const machine = machines.find(({ refusal }) => nodeKey === undefined || refusal.nodeKey === nodeKey);
  if (machine === undefined) {
    const state =
      current === undefined
        ? 'no machine waits for approval under that name'
        : 'it is bound, and no other machine waits for it';
    throw new ControlError(
      'UNKNOWN_HOST',
      'NOT_PENDING',
      `cannot approve ${identity}: ${state}; run "slipway identity pending", or give the fingerprint`,
    );
  }
  if (machine.refusal.nodeKey === undefined)
    throw new ControlError(
      'NOT_NOW',
      'FINGERPRINT_REQUIRED',
      `cannot approve ${identity}: ${machine.needsFingerprint}; upgrade its agent`,
    );
  // The name may have been bound since the list was made.
  const why = current === undefined ? machine.needsFingerprint : 'the name is bound to another key';
  if (why === '') return machine.refusal.nodeKey as KeyFingerprint;
  const message = `cannot approve ${identity} without a fingerprint, because ${why}; run "slipway agent status" on the machine, and pass the node key that it shows`;
  throw new ControlError('NOT_NOW', 'FINGERPRINT_REQUIRED', message);
}

function unknownName(verb: string, identity: Identity): ControlError {
  return new ControlError(
    'UNKNOWN_HOST',
    'HOST_NOT_FOUND',
    `cannot ${verb} ${identity}: it has no binding and no record; check the name with "slipway fleet"`,
  );
}
