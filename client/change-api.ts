// Proposes, plans, applies and polls changes on wire types, for the exported client and for `slipway apply`.
//
// Both have these retry rules. A candidate is in the memory of one member, so it is proposed again if a restart or a failover
// has lost it. After an outage, the provisioner may or may not have stored a change, so the change is looked up, and sent
// again only if it is unknown. Every attempt has the same ID and base, so none can apply twice or overwrite a newer publication.

import { setTimeout } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { raceAbort } from '../shared/async/clock.ts';
import { messageOf } from '../shared/errors.ts';
import {
  type ApplyChangeRequest,
  Change,
  ChangeServiceService as changes,
  type PlanChangeRequest,
  type PlanChangeResponse,
  type ProposeUndoResponse,
} from '../shared/gen/slipway/provisioner/v1/changes.ts';
import {
  ProposeRevisionResponse,
  type RevisionFiles,
  RevisionServiceService as revisions,
} from '../shared/gen/slipway/provisioner/v1/revisions.ts';
import { RpcError } from '../shared/grpc/errors.ts';
import { pagesOf } from './pages.ts';
import type { Method } from './transport.ts';

/** Makes a unary call. The `cause` of its error is the RpcError. */
export type WireCall = <Req, Res>(method: Method<Req, Res>, request: NoInfer<Req>) => Promise<Res>;

/** The files to publish, or the ID of the change to undo. */
export type ChangeSource = { readonly files: RevisionFiles } | { readonly undo: string };

export interface Proposed {
  readonly proposal: ProposeRevisionResponse;
  readonly undo?: ProposeUndoResponse;
}

export interface WaitOptions {
  /** How long the provisioner may stay unreachable. */
  readonly maxOutageMs: number;
  /** Stops the change when it is aborted. The wait continues. */
  readonly interrupt?: AbortSignal;
  /** Ends the wait when it is aborted, and leaves the change running. */
  readonly leave?: AbortSignal;
  /** Called at the beginning of each outage. */
  readonly onOutage?: (error: unknown) => void;
}

/** The provisioner may have stored the change. `cause` is the error of the call that failed. */
export class UncertainChangeError extends Error {
  override readonly name = 'UncertainChangeError';
  readonly reason = 'CHANGE_UNCERTAIN';

  constructor(cause: unknown) {
    super(messageOf(cause), { cause });
  }
}

const maxProposals = 5;
/** Each can take the whole deadline of a call that checks the fleet. */
const maxSends = 2;
/** Most changes advance at once, and each poll reads the site's whole history. */
const pollIntervalMs = { first: 200, max: 1_000 };
const outageCodes: readonly status[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED];

/** Methods reject with the error of a call. */
export class ChangeApi {
  readonly #call: WireCall;

  constructor(call: WireCall) {
    this.#call = call;
  }

  async propose(source: ChangeSource): Promise<Proposed> {
    if ('files' in source) return { proposal: await this.#call(revisions.proposeRevision, source) };
    const undo = await this.#call(changes.proposeUndo, { change: source.undo });
    return { proposal: undo.proposal ?? ProposeRevisionResponse.create(), undo };
  }

  /** Makes a call that needs the source's candidate. */
  async #withCandidate<T>(source: ChangeSource, use: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await use();
      } catch (error) {
        if (!hasReason(error, 'CANDIDATE_UNKNOWN') || attempt === maxProposals) throw error;
        await this.propose(source);
      }
    }
  }

  /** Yields the pages of a review. */
  async *plan(
    source: ChangeSource,
    request: Omit<PlanChangeRequest, 'pageToken'>,
  ): AsyncGenerator<PlanChangeResponse> {
    const pages = pagesOf(async (pageToken) => {
      const page = await this.#withCandidate(source, () =>
        this.#call(changes.planChange, { ...request, pageToken }),
      );
      return { page, nextPageToken: page.plan?.nextPageToken ?? '' };
    });
    for await (const { page } of pages) yield page;
  }

  /**
   * Returns the change once its revision is current. If an interrupt comes before the provisioner has stored the change, it
   * rejects with the reason CHANGE_NOT_FOUND, and the caller must cancel the request by closing its connection.
   *
   * @throws UncertainChangeError
   */
  async apply(source: ChangeSource, request: ApplyChangeRequest, wait: WaitOptions): Promise<Change> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#send(source, request, wait);
      } catch (error) {
        if (attempt === 1 && !isOutage(error)) throw error;
        // A second attempt can be refused because the first has succeeded meanwhile.
        const stored = await this.#lookUp(request.id, wait);
        if (stored !== undefined) return stored;
        if (!isOutage(error)) throw error;
        const isAborted = wait.interrupt?.aborted || wait.leave?.aborted;
        if (isAborted || attempt === maxSends) throw new UncertainChangeError(error);
      }
    }
  }

  /** Polls a change until `isDone` accepts it or `leave` is aborted, and returns its last state. */
  async until(typed: string, isDone: (change: Change) => boolean, wait: WaitOptions): Promise<Change> {
    const { maxOutageMs, interrupt, leave, onOutage } = wait;
    let id = typed;
    let answeredAt = performance.now();
    let isReachable = true;
    let isStopped = false;
    for (let delayMs = pollIntervalMs.first; ; delayMs = Math.min(delayMs * 1.2, pollIntervalMs.max)) {
      if (interrupt?.aborted && !isStopped) {
        await this.stop(id);
        isStopped = true;
      }
      try {
        const change = await this.get(id);
        if (isDone(change) || leave?.aborted) return change;
        // The ID of a revision or a commit could move on to a later change.
        id = change.id;
        answeredAt = performance.now();
        isReachable = true;
      } catch (error) {
        const isOverdue = performance.now() - answeredAt >= maxOutageMs;
        if (!isOutage(error) || isOverdue || leave?.aborted) throw error;
        if (isReachable) onOutage?.(error);
        isReachable = false;
      }
      // Unlike the timers of Clock, this one keeps the process alive.
      await setTimeout(delayMs);
    }
  }

  async get(id: string): Promise<Change> {
    const { change = Change.create() } = await this.#call(changes.getChange, { id });
    return change;
  }

  async stop(id: string): Promise<Change> {
    const { change = Change.create() } = await this.#call(changes.stopChange, { id });
    return change;
  }

  async #send(
    source: ChangeSource,
    request: ApplyChangeRequest,
    { interrupt }: WaitOptions,
  ): Promise<Change> {
    const sending = this.#withCandidate(source, () => this.#call(changes.applyChange, request));
    try {
      const { change = Change.create() } = await (interrupt ? raceAbort(sending, interrupt) : sending);
      return change;
    } catch (error) {
      if (!interrupt?.aborted) throw error;
      return await this.stop(request.id);
    }
  }

  async #lookUp(id: string, wait: WaitOptions): Promise<Change | undefined> {
    try {
      return await this.until(id, () => true, wait);
    } catch (error) {
      if (hasReason(error, 'CHANGE_NOT_FOUND')) return undefined;
      throw new UncertainChangeError(error);
    }
  }
}

/** Returns true if a call has failed with this reason. */
export function hasReason(error: unknown, reason: string): boolean {
  return rpcErrorOf(error)?.reason === reason;
}

function isOutage(error: unknown): boolean {
  return outageCodes.includes(rpcErrorOf(error)?.code ?? status.OK);
}

function rpcErrorOf(error: unknown): RpcError | undefined {
  return error instanceof Error && error.cause instanceof RpcError ? error.cause : undefined;
}
