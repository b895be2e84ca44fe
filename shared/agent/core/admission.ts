// Admission control for one boot: runs the caller checks, and tracks the site lock and the pending stop.

import type { Clock } from '../../async/clock.ts';
import { type BootId, type Identity, parseRunId, type RunId } from '../../model/identity.ts';
import { verifyProof } from '../../trust/proof.ts';
import type { Secret } from '../../trust/secret.ts';
import type { NodeState } from '../state/node-state.ts';
import type { Caller, PendingStop, Rpc } from './call.ts';
import { checkAdmission } from './checks.ts';
import type { BootEnrolment } from './enrolment.ts';
import { AgentStoppedError, RefusedError } from './refusal.ts';
import { SiteLock } from './site-lock.ts';

export interface AdmissionOptions {
  readonly identity: Identity;
  readonly bootId: BootId;
  /** 32 random bytes, generated for this boot. */
  readonly challenge: Uint8Array;
  /** Hex SHA-256 of this boot's server certificate. Empty without TLS. */
  readonly certificateSha256: string;
  /** The provisioning secret. Without one, a node that is not enrolled accepts any proof. */
  readonly secret: Secret | undefined;
  /** Set if the node has a node key. The listener must then require the provisioner's certificate. */
  readonly enrolment?: BootEnrolment | undefined;
  /** True if this boot started in provisioning mode. */
  readonly provisioning: boolean;
  readonly clock: Clock;
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly siteLock: SiteLock;
  /** The stop that has been accepted, if any. */
  pending: PendingStop | undefined;
  /** True once the agent is stopping. All calls are then rejected. */
  closed = false;

  /** @param stored the lock holders that earlier boots persisted */
  constructor(options: AdmissionOptions, stored: Pick<NodeState, 'lockHolder' | 'formerLockHolders'>) {
    this.#options = options;
    this.siteLock = new SiteLock(options.clock, options.provisioning ? stored : undefined);
  }

  /**
   * Checks the caller and gives the site lock to its run.
   *
   * @throws RefusedError, AgentStoppedError
   */
  admit(rpc: Rpc, caller: Caller): RunId {
    if (this.closed) throw new AgentStoppedError();
    const { identity, bootId, provisioning, secret, enrolment, clock } = this.#options;
    // An inspection only reads, and must not supersede a run or an operator's call.
    const siteLock = caller.update === 'inspection' ? undefined : this.siteLock;
    const refusal = checkAdmission(rpc, caller, {
      identity,
      bootId,
      provisioning,
      authenticatesCallers: secret !== undefined || enrolment?.current !== undefined,
      hasNodeKey: enrolment !== undefined,
      boundSite: enrolment?.current?.isBound ? enrolment.current.site : undefined,
      acceptsProof: (candidate) => this.#acceptsProof(candidate),
      pending: this.pending,
      lockHolder: siteLock?.current,
      lastHolderOfSite: siteLock?.lastHolderOf(caller.site),
      now: clock.monotonic(),
    });
    if (refusal !== undefined) throw new RefusedError(refusal);
    const runId = parseRunId(caller.run);
    // checkAdmission has already rejected a call that lacks either value.
    if (runId === undefined || caller.fence === undefined) throw new Error('admitted without run or fence');
    siteLock?.acquire({ site: caller.site, fence: caller.fence, runId });
    return runId;
  }

  #acceptsProof(caller: Caller): boolean {
    const { secret, identity, challenge, certificateSha256, enrolment } = this.#options;
    const enrolledSite = enrolment?.current?.site;
    if (enrolledSite === caller.site) return true;
    if (secret === undefined) return enrolledSite === undefined;
    return verifyProof(caller.proof, {
      secret: secret.reveal(),
      identity,
      runId: caller.run,
      challenge,
      certificateSha256,
    });
  }
}
