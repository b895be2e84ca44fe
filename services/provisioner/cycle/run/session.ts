// Holds the state with which a run authenticates its calls: run ID, fence, secret and the node's boot.

import type { BootId, RunId } from '../../../../shared/model/identity.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { Caller, NodeDescription } from '../../model/node-agent.ts';
import { NodeCallError } from '../../model/node-agent.ts';

export class Session {
  readonly runId: RunId;
  readonly #tokens: readonly Secret[];
  readonly #update: Caller['update'];
  #fence: bigint;
  #token = 0;
  #node: NodeDescription | undefined;
  #fenceKnown = false;

  /** @param tokens the site's provisioning secrets, newest first */
  constructor(runId: RunId, fence: bigint, tokens: readonly Secret[], update?: Caller['update']) {
    this.#update = update;
    this.runId = runId;
    this.#fence = fence;
    this.#tokens = tokens;
  }

  get fence(): bigint {
    return this.#fence;
  }

  /** The boot ID that Identify returned; undefined until then. */
  get bootId(): BootId | undefined {
    return this.#node?.bootId;
  }

  /** True until the node has accepted this run's fence or the run has overtaken another fence. */
  get atFirstFencedCall(): boolean {
    return !this.#fenceKnown;
  }

  /** The provisioning secret currently used for proofs; undefined if the site has none. */
  get secret(): Secret | undefined {
    return this.#tokens[this.#token];
  }

  get hasNextToken(): boolean {
    return this.#token + 1 < this.#tokens.length;
  }

  /** Sets the node to which later calls are addressed. */
  setNode(node: NodeDescription): void {
    this.#node = node;
  }

  markFenceAccepted(): void {
    this.#fenceKnown = true;
  }

  overtake(fence: bigint): void {
    this.#fence = fence;
    this.#fenceKnown = true;
  }

  useNextToken(): void {
    this.#token += 1;
  }

  /** Makes a call, and repeats it with each older secret while the node rejects the proof. */
  async withEachSecret<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        const failure = error instanceof NodeCallError ? error.failure : undefined;
        if (failure?.kind !== 'STATUS' || failure.reason !== 'PROOF_INVALID' || !this.hasNextToken)
          throw error;
        this.useNextToken();
      }
    }
  }

  /** Returns the caller details for the identified node, or for `node` if it has rebooted. */
  caller(node: NodeDescription | undefined = this.#node): Caller {
    if (node === undefined) throw new Error('a call that needs a proof was made before Identify');
    const { identity, bootId, challenge, enrolment } = node;
    return {
      identity,
      bootId,
      challenge,
      runId: this.runId,
      fence: this.#fence,
      secret: this.secret,
      enrolment,
      ...(this.#update && { update: this.#update }),
    };
  }
}
