// Enrols confirmed nodes that were configured before they had a node key, without provisioning them again.

import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { type Identity, newRunId, type RunId } from '../../../../shared/model/identity.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { Fences } from '../../cycle/run/fences.ts';
import { NodeTasks, type TaskFailure } from '../../cycle/run/retry/node-tasks.ts';
import { Session } from '../../cycle/run/session.ts';
import { needsProof } from '../../model/binding.ts';
import type { Deliveries } from '../../model/delivery.ts';
import type { Dial, NodeAgent, NodeDescription } from '../../model/node-agent.ts';
import type { NodeEvent, SightedNode } from '../../model/node-event.ts';
import type { RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Bindings } from './bindings.ts';
import { enrolDirectly } from './direct-enrolment.ts';
import type { Enroller } from './enroller.ts';

export interface AdoptionOptions extends Pick<Runtime, 'clock' | 'log' | 'random' | 'signal'> {
  readonly bindings: Pick<Bindings, 'get' | 'holds'>;
  readonly enroller: Enroller;
  readonly deliveries: Pick<Deliveries, 'list'>;
  readonly recordOf: RecordOf;
  readonly dial: Dial;
  readonly tokens: () => readonly Secret[];
  readonly fences: Fences;
  readonly identifyTimeoutMs: number;
  readonly rpcTimeoutMs: number;
  readonly isPaused: () => boolean;
}

const maxConcurrentAttempts = 32;
/** A node that calls home can be summoned for as long as it repeats its report. */
const retryForMs = 600_000;
const backoff = { initialMs: 1_000, maxMs: 15_000 };

export class Adoption {
  readonly #options: AdoptionOptions;
  readonly #slots = new Semaphore(maxConcurrentAttempts);
  readonly #tasks: NodeTasks;

  constructor(options: AdoptionOptions) {
    this.#options = options;
    this.#tasks = new NodeTasks(options);
  }

  /** Starts an adoption if the event calls for one. Call it after the event has passed the gate and been applied. */
  consider(event: NodeEvent): void {
    if (event.type !== 'PROVISIONED' || event.node.nodeKey === undefined || this.#options.signal.aborted)
      return;
    const { bindings, enroller, recordOf } = this.#options;
    const { identity, enrolled } = event.node;
    // An approved node has a binding already, but does not know it.
    const binding = bindings.get(identity);
    const isConfirmed = event.runId !== undefined && recordOf(identity)?.confirmed?.runId === event.runId;
    // Only its token can make an approved name ephemeral again.
    const lacksToken =
      event.node.hasEphemeralToken && binding?.unusedApproval && binding.claims === undefined;
    const isDue =
      binding === undefined
        ? enroller.mode !== 'off' && isConfirmed
        : enrolled !== true || needsProof(binding, identity, enroller) || lacksToken;
    // A running node has now used its approval, so it needs no proof if its name is listed or covered later.
    if (!isDue && binding?.unusedApproval) void this.#settle(event.node, event.runId);
    // A backup that was taken during the node's first run has a provisional binding.
    else if (!isDue && (binding?.provisional || binding?.unconfigured) && isConfirmed)
      void this.#settle(event.node, event.runId);
    if (isDue) this.#adopt(event.node);
  }

  /** Ends a name's adoption, which would otherwise bind a forgotten name again. */
  cancel(identity: Identity): void {
    this.#tasks.cancel(identity);
  }

  async #settle(node: SightedNode, runId: RunId | undefined): Promise<void> {
    const { enroller } = this.#options;
    const rejection = await enroller.settle(node);
    if (rejection === undefined && (await this.#isConfigured(node, runId)))
      await enroller.markConfigured(node);
  }

  /** Any machine can report that it is configured, so an operator's approval or a stored delivery must support that. */
  async #isConfigured({ identity }: SightedNode, runId: RunId | undefined): Promise<boolean> {
    const { bindings, deliveries } = this.#options;
    if (bindings.get(identity)?.unconfigured?.verifiedAt !== undefined) return true;
    // If the store fails, the node's next report tries again.
    const stored = await deliveries.list(identity).catch(() => []);
    return stored.some((delivery) => delivery.runId === runId && !delivery.refused);
  }

  #adopt(node: SightedNode): void {
    const { bindings, clock, log } = this.#options;
    let deadline = clock.monotonic() + retryForMs;
    this.#tasks.start(node.identity, {
      backoff,
      isWanted: () => bindings.holds(node.identity),
      attempt: async (signal) => {
        const failure = await this.#attempt(node, signal);
        // The node has answered, and one that does not check in would cause no later attempt.
        if (failure?.cause === 'ISSUER_UNAVAILABLE') deadline = clock.monotonic() + retryForMs;
        return failure;
      },
      mayRetry: () => clock.monotonic() < deadline,
      onFailed: (why) =>
        log.warn(
          { event: 'adoption_failed', identity: node.identity, why },
          'cannot enrol a configured node; fix the cause, then restart its agent',
        ),
    });
  }

  async #attempt(node: SightedNode, signal: AbortSignal): Promise<TaskFailure | undefined> {
    const { isPaused, dial } = this.#options;
    if (isPaused()) return { why: 'the provisioner is paused', isTransient: true };
    return await this.#slots.use(async () => {
      const agent = dial(node);
      return await this.#enrol(agent, node, signal).finally(() => agent.close());
    }, signal);
  }

  async #enrol(
    agent: NodeAgent,
    { identity, nodeKey, address, enrolled }: SightedNode,
    signal: AbortSignal,
  ): Promise<TaskFailure | undefined> {
    const { bindings, enroller, tokens, fences, identifyTimeoutMs, rpcTimeoutMs } = this.#options;
    const found = await agent.identify({ timeoutMs: identifyTimeoutMs, signal });
    if (
      nodeKey === undefined ||
      found.identity !== identity ||
      found.nodeKey !== nodeKey ||
      found.isRebinding
    )
      return { why: 'the machine that answered is not the one that reported', isTransient: false };
    const session = new Session(newRunId(), fences.next(), tokens());
    const limits = { timeoutMs: rpcTimeoutMs, signal };
    // A pending enrolment ends the node's check-ins and updates. The check-ins must start new attempts after a long
    // outage of the issuer, or once a store that has lost the binding is opened.
    const keepsCheckingIn =
      enrolled && (bindings.get(identity) === undefined || enroller.joinRules?.covers(identity));
    const callee: NodeDescription = keepsCheckingIn ? { ...found, enrolment: 'bound' } : found;
    const { jwt: token } = await session.withEachSecret(() => agent.getJwt(session.caller(callee), limits));
    const node = { identity, nodeKey, address };
    const failure = await enrolDirectly(enroller, {
      agent,
      node,
      token,
      staysConfigured: true,
      runId: session.runId,
      signal,
    });
    if (failure !== undefined) return failure;
    // Any call tells the node that it is enrolled.
    await agent.getRunStatus(session.caller({ ...found, enrolment: 'bound' }), limits);
    return undefined;
  }
}
