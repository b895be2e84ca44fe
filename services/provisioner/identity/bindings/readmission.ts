// Reprovisions a configured node that reports after its ephemeral name was forgotten. It then enrols like a new machine,
// so its token, its proofs and the profiles or the helper all decide again.
//
// The node spends no further use of its token, because a use belongs to its name and key. It keeps its configuration
// unless it can enrol, so under a join rule it must first present a valid JWT. It needs an operator's approval if its
// token is invalid or requires approval. It also needs one if discovery has no `jwt_verify_cert`, because only
// discovery's check of the token shows that the node is ephemeral.

import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { newRunId } from '../../../../shared/model/identity.ts';
import { NodeTasks, type TaskFailure } from '../../cycle/run/retry/node-tasks.ts';
import { Session } from '../../cycle/run/session.ts';
import { checkToken, type TokenTrust } from '../../cycle/run/token-check.ts';
import type { NodeAgent } from '../../model/node-agent.ts';
import type { NodeEvent, SightedNode } from '../../model/node-event.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import type { AdoptionOptions } from './adoption.ts';
import type { Bindings } from './bindings.ts';
import { enrolDirectly } from './direct-enrolment.ts';
import type { KeyRefusals } from './key-refusals.ts';
import { hasUse } from './token-uses.ts';

export interface ReadmissionOptions
  extends Omit<AdoptionOptions, 'deliveries' | 'bindings' | 'isPaused' | 'log'> {
  readonly bindings: Pick<Bindings, 'get' | 'holds' | 'isFull'>;
  readonly store: KeyedStore;
  readonly trust: TokenTrust;
  readonly keyRefusals: Pick<KeyRefusals, 'record'>;
  /** Returns false while the site would not enrol the node. Its next check-in then tries again. */
  readonly isEnrolling: () => boolean;
  readonly signal: AbortSignal;
}

const maxConcurrentAttempts = 32;
/** A node that calls home gets a stream at its next check-in, which also starts new attempts. */
const maxAttempts = 5;
const backoff = { initialMs: 1_000, maxMs: 15_000 };

export class Readmission {
  readonly #options: ReadmissionOptions;
  readonly #slots = new Semaphore(maxConcurrentAttempts);
  readonly #tasks: NodeTasks;

  constructor(options: ReadmissionOptions) {
    this.#options = options;
    this.#tasks = new NodeTasks(options);
  }

  /** Starts a reprovisioning and returns true if the event is from such a node. The event must then not reach the gate. */
  takes({ type, node }: NodeEvent): boolean {
    const { bindings, dial, keyRefusals } = this.#options;
    if (type !== 'PROVISIONED' || !node.hasEphemeralToken || !this.#isForgotten(node)) return false;
    this.#tasks.start(node.identity, {
      backoff,
      isWanted: () => bindings.holds(node.identity) && this.#isForgotten(node),
      attempt: (signal) =>
        this.#slots.use(() => {
          const agent = dial(node);
          return this.#reprovision(agent, node, signal).finally(() => agent.close());
        }, signal),
      mayRetry: (attempts) => attempts < maxAttempts,
      onFailed: (why) =>
        keyRefusals.record(node, {
          reason: 'KEY_UNKNOWN',
          message: `the ephemeral node cannot enrol again: ${why}`,
        }),
    });
    return true;
  }

  #isForgotten({ identity, nodeKey }: SightedNode): boolean {
    const { bindings, recordOf, isEnrolling } = this.#options;
    if (!isEnrolling() || recordOf(identity)?.confirmed !== undefined) return false;
    const binding = bindings.get(identity);
    if (binding === undefined) return true;
    // A node with a JWT is bound before it is reprovisioned, and an attempt can end between the two.
    return binding.provisional === true && binding.join !== undefined && binding.nodeKey === nodeKey;
  }

  async #reprovision(
    agent: NodeAgent,
    node: SightedNode,
    signal: AbortSignal,
  ): Promise<TaskFailure | undefined> {
    const { bindings, enroller, store, trust, tokens, fences, identifyTimeoutMs, rpcTimeoutMs } =
      this.#options;
    const found = await agent.identify({ timeoutMs: identifyTimeoutMs, signal });
    if (found.provisioning) return undefined;
    const { nodeKey } = found;
    if (found.identity !== node.identity || nodeKey === undefined || nodeKey !== node.nodeKey)
      return { why: 'the machine that answered is not the one that reported', isTransient: false };
    const session = new Session(newRunId(), fences.next(), tokens());
    const limits = { timeoutMs: rpcTimeoutMs, signal };
    // A call that marks the enrolment as pending ends the node's check-ins, so it would never try again.
    const asBound = () => session.caller({ ...found, enrolment: 'bound' });
    const { jwt } = await session.withEachSecret(() => agent.getJwt(asBound(), limits));
    // Reprovision only a node that can enrol. Any other keeps its configuration.
    const claims = await checkToken(trust, jwt, node.identity);
    if ('kind' in claims) return { why: claims.message, isTransient: false };
    if (claims.requiresApproval) return { why: 'its token requires approval', isTransient: false };
    const lacksRoom = bindings.isFull && bindings.get(node.identity) === undefined;
    if (lacksRoom || !(await hasUse(store, claims, { ...node, nodeKey })))
      return { why: 'its token has no use left, or records.max_count is reached', isTransient: false };
    if (claims.joinRule !== undefined || enroller.joinRules?.covers(node.identity)) {
      // The binding stores the JWT's result, so an issuer that fails from here on cannot leave the node unconfigured.
      const applicant = { identity: node.identity, nodeKey, address: node.address };
      const enrolment = {
        agent,
        node: applicant,
        token: jwt,
        staysConfigured: false,
        runId: session.runId,
        signal,
      };
      const failure = await enrolDirectly(enroller, enrolment);
      if (failure !== undefined) return failure;
    }
    // An operator may have approved or retired the name meanwhile.
    if (this.#isForgotten(node)) await agent.reprovision(session.caller(found), limits);
    return undefined;
  }
}
