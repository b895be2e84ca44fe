// Records the machines that the provisioner refuses a name, and lists those that an approval would admit.
//
// A machine whose token is revoked is not offered for approval, unless it reports that it is enrolled or contests an
// unbound name. The list of refusals still shows it, with the reason TOKEN_REVOKED.

import type { Clock } from '../../../../shared/async/clock.ts';
import { isOfEnrolledNode } from '../../../../shared/model/empty-store.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { parseHostPort } from '../../../../shared/net/addresses.ts';
import type { Refusal } from '../../../../shared/refusals/recent-refusals.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import { type Binding, isDecided, type Machine } from '../../model/binding.ts';
import { joinReasons } from '../../model/join.ts';
import { tpmReasons } from '../../model/tpm.ts';
import type { Bindings } from './bindings.ts';
import type { UnknownNodes } from './unknown-nodes.ts';

export interface KeyRefusalsOptions {
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly refusals: Pick<SiteRefusals, 'own' | 'list'>;
  readonly bindings: Bindings;
  readonly unknownNodes: Pick<UnknownNodes, 'refusals'>;
  readonly metrics: Metrics;
  readonly clock: Clock;
}

export interface PendingMachine {
  readonly refusal: Refusal;
  /** Empty unless the name is bound to another key. */
  readonly boundKey: string;
  /** Why the operator must give the fingerprint; empty if the name is enough. */
  readonly needsFingerprint: string;
}

export interface PendingMachines {
  readonly machines: readonly PendingMachine[];
  /** One message for each service that could not be queried. */
  readonly unavailable: readonly string[];
}

/** Other reasons are failures of a run, which its outcome reports. */
const reasons = [
  'APPROVAL_REQUIRED',
  'ENROLMENT_CLOSED',
  'KEY_MISMATCH',
  'KEY_REQUIRED',
  'KEY_UNKNOWN',
  'NAME_CONTESTED',
  'NODE_RETIRED',
  'TOKEN_EXHAUSTED',
  'ISSUER_UNAVAILABLE',
  ...joinReasons,
  ...tpmReasons,
] as const;

/** The pending machines that are listed. @limit credentials The others appear as these are approved. */
export const maxPendingMachines = 1_000;

export class KeyRefusals {
  readonly #options: KeyRefusalsOptions;
  readonly #counter;

  constructor(options: KeyRefusalsOptions) {
    this.#options = options;
    this.#counter = options.metrics.counter({
      name: 'names_refused_total',
      help: 'Times that a machine was refused its name, by reason.',
      labels: { reason: reasons },
    });
  }

  record(
    { identity, nodeKey, address }: Machine & { readonly address: string },
    {
      reason: given,
      message,
      hasValidToken,
      token,
    }: Pick<Refusal, 'reason' | 'message' | 'hasValidToken' | 'token'>,
  ): void {
    const reason = reasons.find((each) => each === given);
    if (reason === undefined) return;
    this.#counter.inc({ reason });
    this.#options.refusals.own.record({
      reason,
      identity,
      source: parseHostPort(address).host,
      message,
      nodeKey,
      hasValidToken,
      token,
    });
  }

  /** Lists a bound machine whose first configuration the store lacks, as after the restore of an earlier backup. */
  recordUnaccepted(machine: Machine & { readonly address: string }): void {
    const message = 'the machine has the key of its name, but runs a configuration that is not on record';
    this.record(machine, { reason: 'KEY_UNKNOWN', message });
  }

  /** Returns a name's refusals whose token is known, newest first. Their reason is TOKEN_REVOKED if it is revoked now. */
  withToken(identity: Identity): Refusal[] {
    const { refusals } = this.#options.refusals.own.list({ identity, limit: Number.POSITIVE_INFINITY });
    return refusals.filter(({ token }) => token !== undefined);
  }

  /** Lists the pending machines of the names that this member owns, or of one name. Never rejects. */
  async pending(identity: Identity | '' = ''): Promise<PendingMachines> {
    const { refusals, bindings } = this.#options;
    await this.#options.tokenRevocations?.refresh();
    const query = { identity, limit: maxPendingMachines, pending: true };
    const list = await refusals.list(query);
    // Machines without a token must not push these off the list.
    const withToken = refusals.own
      .list({ ...query, limit: Number.POSITIVE_INFINITY })
      .refusals.filter(({ hasValidToken }) => hasValidToken);
    const stored = this.#options.unknownNodes.refusals.filter(
      (each) => identity === '' || each.identity === identity,
    );
    const byName = new Map<Identity, Map<string, Refusal>>();
    for (const refusal of [...withToken, ...list.refusals, ...stored]) {
      const name = refusal.identity as Identity;
      const binding = bindings.get(name);
      if (!bindings.holds(name) || (binding !== undefined && isSettled(refusal, binding))) continue;
      const machines = byName.getOrInsertComputed(name, () => new Map());
      const machine = refusal.nodeKey ?? refusal.source;
      machines.getOrInsert(machine, refusal);
    }
    const machines = [...byName].flatMap(([name, claimants]) =>
      [...claimants.values()].map((refusal) => {
        const { nodeKey = '' } = bindings.get(name) ?? {};
        const boundKey = nodeKey === refusal.nodeKey ? '' : nodeKey;
        return { refusal, boundKey, needsFingerprint: whyFingerprint(refusal, boundKey, claimants.size) };
      }),
    );
    return { machines, unavailable: list.unavailable };
  }
}

function isSettled(refusal: Refusal, binding: Binding): boolean {
  // A machine that a later decision has left out is listed again when it next reports.
  if (binding.retired !== undefined || refusal.lastAt < (binding.boundAt ?? 0)) return true;
  if (refusal.nodeKey !== binding.nodeKey) return false;
  return !isOfEnrolledNode(refusal) || isDecided(binding);
}

function whyFingerprint(
  { reason, nodeKey, hasValidToken }: Refusal,
  boundKey: string,
  claimants: number,
): string {
  if (nodeKey === undefined) return 'the machine has no node key';
  if (boundKey !== '') return 'the name is bound to another key';
  if (claimants > 1 || reason === 'NAME_CONTESTED') return 'several machines claim the name';
  return hasValidToken ? '' : "the machine's token has not been checked";
}
