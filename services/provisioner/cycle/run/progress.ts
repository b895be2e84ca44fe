// Records a run's current step and wait for status queries. It never affects the run itself.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { StepName } from '../../model/event.ts';
import type { NodeRpc } from '../node-client/node-client.ts';

/** The thing that a run is waiting for. All times are monotonic milliseconds. */
export type RunWait =
  /** The reply to a call. */
  | {
      readonly kind: 'REPLY';
      readonly rpc: NodeRpc;
      /** The step's attempt, starting at 1. A reconciliation call uses the same number. */
      readonly attempt: number;
      readonly tries: number;
      readonly since: number;
      readonly until: number;
    }
  /** The backoff before the next attempt. */
  | {
      readonly kind: 'RETRY';
      /** The number of the next attempt. */
      readonly attempt: number;
      readonly tries: number;
      readonly since: number;
      readonly until: number;
    }
  /** A free helper slot. */
  | { readonly kind: 'HELPER_SLOT'; readonly since: number }
  | { readonly kind: 'HELPER'; readonly since: number }
  /** The signer of certificates. */
  | { readonly kind: 'SIGNER'; readonly since: number }
  /** Usable signing credentials. `why` describes the problem. */
  | { readonly kind: 'CREDENTIALS'; readonly why: string; readonly since: number };

/** The error from a step's last failed attempt. */
export interface LastAttemptError {
  /** gRPC status name; empty if no RPC failed. */
  readonly code: string;
  /** A run failure reason or the agent's reason code; empty if there is none. */
  readonly reason: string;
  readonly message: string;
}

/** A run's current position. */
export interface RunProgress {
  /** Undefined before the first step. */
  readonly step: StepName | undefined;
  /** Undefined if the run is not waiting. */
  readonly wait: RunWait | undefined;
  /** The last error in the current step. */
  readonly lastError: LastAttemptError | undefined;
}

/** The main RPC of each step that calls the node. */
export const rpcOf: Readonly<Partial<Record<StepName, NodeRpc>>> = {
  IDENTIFY: 'Identify',
  GET_JWT: 'GetJwt',
  ENROL: 'ActivateCredential',
  GENERATE_KEY: 'GenerateEd25519Key',
  GET_INVENTORY: 'GetInventory',
  GENERATE_CSR: 'GenerateCsr',
  PREPARE_CERTIFICATES: 'PrepareCertificates',
  SHUTDOWN: 'Shutdown',
  UPDATE_RELEASE: 'UpdateRelease',
  CONFIGURE: 'Configure',
  RESTART: 'Restart',
};

export class Progress implements RunProgress {
  readonly #clock: Clock;
  #step: StepName | undefined;
  #attempt = 1;
  #tries = 1;
  #wait: RunWait | undefined;
  #lastError: LastAttemptError | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get step(): StepName | undefined {
    return this.#step;
  }

  /** The step's current attempt, starting at 1. */
  get attempt(): number {
    return this.#attempt;
  }

  get wait(): RunWait | undefined {
    return this.#wait;
  }

  get lastError(): LastAttemptError | undefined {
    return this.#lastError;
  }

  enter(step: StepName, tries: number): void {
    this.#step = step;
    this.#attempt = 1;
    this.#tries = tries;
    this.#wait = undefined;
    this.#lastError = undefined;
  }

  failed({ code, reason, message }: LastAttemptError): void {
    this.#lastError = { code, reason, message };
  }

  /** @param rpc defaults to the step's main RPC */
  waitForReply(timeoutMs: number, rpc: NodeRpc | undefined): void {
    const since = this.#clock.monotonic();
    const called = rpc ?? (this.#step && rpcOf[this.#step]);
    if (called === undefined) return;
    const [attempt, tries] = [this.#attempt, this.#tries];
    this.#wait = { kind: 'REPLY', rpc: called, attempt, tries, since, until: since + timeoutMs };
  }

  /** Records the backoff before attempt number `attempt`. */
  waitToRetry(attempt: number, pauseMs: number): void {
    this.#attempt = Math.min(attempt, this.#tries);
    const since = this.#clock.monotonic();
    this.#wait = {
      kind: 'RETRY',
      attempt: this.#attempt,
      tries: this.#tries,
      since,
      until: since + pauseMs,
    };
  }

  waitForHelperSlot(): void {
    this.#wait = { kind: 'HELPER_SLOT', since: this.#clock.monotonic() };
  }

  waitForHelper(): void {
    this.#wait = { kind: 'HELPER', since: this.#clock.monotonic() };
  }

  waitForSigner(): void {
    this.#wait = { kind: 'SIGNER', since: this.#clock.monotonic() };
  }

  /** Calling this again updates the reason but keeps the start time. */
  waitForCredentials(why: string): void {
    const since = this.#wait?.kind === 'CREDENTIALS' ? this.#wait.since : this.#clock.monotonic();
    this.#wait = { kind: 'CREDENTIALS', why, since };
  }

  clearWait(): void {
    this.#wait = undefined;
  }
}
