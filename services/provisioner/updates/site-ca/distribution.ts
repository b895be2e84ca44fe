// Sends the CA statements to each enrolled node that is behind: when they change, and when such a node checks in.

import { repeat } from '../../../../shared/async/repeat.ts';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import type { CheckIn } from '../../../../shared/model/check-in.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { safeStatements } from '../../../../shared/tls/ca-statement-file.ts';
import type { TlsMaterial } from '../../../../shared/tls/tls-material.ts';
import { type CaStatement, formatStatements, wouldAccept } from '../../../../shared/trust/ca-statement.ts';
import { NodeTasks } from '../../cycle/run/retry/node-tasks.ts';
import type { Bindings } from '../../identity/bindings/bindings.ts';
import type { Dial, NodeAddress } from '../../model/node-agent.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import type { RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { recordedLocation } from '../../operator/recorded-location.ts';

export interface DistributionOptions extends Pick<Runtime, 'clock' | 'log' | 'random' | 'signal'> {
  readonly trust: {
    readonly caStatements?: { readonly current: readonly CaStatement[] } | undefined;
    readonly tls:
      | { readonly files: { readonly current: Pick<TlsMaterial, 'chainToRootPem' | 'caPem'> } }
      | undefined;
  };
  readonly bindings: Pick<Bindings, 'all'>;
  readonly recordOf: RecordOf;
  readonly dial: Dial;
  readonly identifyTimeoutMs: number;
  readonly rpcTimeoutMs: number;
  readonly isPaused: () => boolean;
}

const pollIntervalMs = 1_000;
const maxConcurrentAttempts = 32;
/** The node's next check-in starts the attempts again. */
const maxAttempts = 6;
const backoff = { initialMs: 2_000, maxMs: 60_000 };

export class CaDistribution {
  readonly #options: DistributionOptions;
  /** Separate, so that nodes that are switched off cannot delay one that has just checked in. */
  readonly #slots = {
    sweep: new Semaphore(maxConcurrentAttempts),
    checkIn: new Semaphore(maxConcurrentAttempts),
  };
  readonly #tasks: NodeTasks;
  /** The values from which {@link #statements} was computed. */
  #inputs: readonly unknown[] = [];
  #statements: readonly CaStatement[] = [];

  constructor(options: DistributionOptions) {
    this.#options = options;
    this.#tasks = new NodeTasks(options);
  }

  /** Sends the statements, and watches for changes. */
  start(): void {
    const { caStatements, tls } = this.#options.trust;
    if (caStatements === undefined || tls === undefined) return;
    void repeat(this.#options, { everyMs: pollIntervalMs }, () =>
      this.#poll(caStatements.current, tls.files.current),
    );
  }

  #poll(all: readonly CaStatement[], tls: Parameters<typeof safeStatements>[1]): void {
    const { isPaused, log } = this.#options;
    const paused = isPaused();
    if ([all, tls, paused].every((each, index) => each === this.#inputs[index])) return;
    this.#inputs = [all, tls, paused];
    this.#statements = paused ? [] : safeStatements(all, tls);
    if (!paused && this.#statements.length < all.length) {
      log.warn(
        { event: 'ca_statement_withheld', statement: all.at(-1)?.number },
        "the last CA statement is not sent yet: it must list the CA of the provisioner's certificate, and a CA that it drops must be removed from tls.ca",
      );
    }
    this.sweep();
  }

  /** Dials the nodes that are behind, according to their records. Call it after taking over partitions. */
  sweep(): void {
    const { bindings, recordOf } = this.#options;
    this.#tasks.cancelAll();
    if (this.#statements.length === 0) return;
    for (const identity of bindings.all.keys()) {
      const record = recordOf(identity);
      const location = recordedLocation(record);
      if (location?.kind === 'KNOWN')
        this.#begin(identity, location.node, record?.checkIn, this.#slots.sweep);
    }
  }

  /** Call it with each event that has passed the gate. */
  consider(event: NodeEvent): void {
    if (event.type !== 'PROVISIONED') return;
    this.#begin(event.node.identity, event.node, event.node.checkIn, this.#slots.checkIn);
  }

  #begin(
    identity: Identity,
    node: NodeAddress,
    state: Pick<CheckIn, 'trustedCas' | 'caStatement'> | undefined,
    slots: Semaphore,
  ): void {
    const { bindings, log } = this.#options;
    this.#tasks.cancel(identity);
    if (state === undefined || !wouldAccept(this.#statements, state)) return;
    this.#tasks.start(identity, {
      backoff,
      isWanted: () => bindings.all.has(identity) && bindings.all.get(identity)?.retired === undefined,
      attempt: (signal) => slots.use(() => this.#send(identity, node, signal), signal),
      mayRetry: (attempts) => attempts < maxAttempts,
      onFailed: (why) =>
        log.warn(
          { event: 'ca_statement_failed', identity, why },
          'cannot send the CA statements to a node; retrying when it checks in',
        ),
    });
  }

  async #send(identity: Identity, node: NodeAddress, signal: AbortSignal): Promise<undefined> {
    const { dial, identifyTimeoutMs, rpcTimeoutMs } = this.#options;
    const statements = this.#statements;
    const agent = dial(node);
    try {
      const found = await agent.identify({ timeoutMs: identifyTimeoutMs, signal });
      if (found.isOwnedElsewhere) return;
      if (found.identity !== identity || found.enrolment === undefined || found.isRebinding)
        throw new Error('the machine that answered is not the enrolled node');
      const accepted = await agent.applyCaStatements(formatStatements(statements), {
        timeoutMs: rpcTimeoutMs,
        signal,
      });
      if (accepted < (statements.at(-1)?.number ?? 0))
        throw new Error('the node does not trust the CA that signed the statement');
    } finally {
      agent.close();
    }
  }
}
