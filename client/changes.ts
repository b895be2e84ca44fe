// Proposes, reviews, applies and follows changes. The provisioner carries them out.

import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type * as readable from '../shared/gen/readable/slipway/provisioner/v1/changes.js';
import type { ProposeRevisionResponse } from '../shared/gen/readable/slipway/provisioner/v1/revisions.js';
import {
  ChangeOptions,
  ChangeServiceService as changes,
} from '../shared/gen/slipway/provisioner/v1/changes.js';
import type { NodeFilter } from '../shared/gen/slipway/provisioner/v1/fleet.js';
import { RevisionServiceService as revisions } from '../shared/gen/slipway/provisioner/v1/revisions.js';
import { toDuration } from '../shared/grpc/time.js';
import type { ApplyOptions, ChangeReview, ProfileFiles } from './api.js';
import { pagesOf } from './pages.js';
import { SettingsError } from './settings-error.js';
import { SlipwayError, type StatusCode } from './slipway-error.js';
import type { Method } from './transport.js';

export interface ChangeCalls {
  /** Rejects with SlipwayError. Without `timeoutMs`, the call has the short deadline. */
  call<Readable, Req>(
    method: Method<Req, object>,
    request: NoInfer<Req>,
    timeoutMs?: number,
  ): Promise<Readable>;
  nodeFilter(filter: object | undefined): NodeFilter;
  /** Resolves once the provisioner has assessed every node. */
  assessed(): Promise<unknown>;
  warn(message: string): void;
  /** The deadline of the calls that carry the files or plan the fleet. */
  readonly longTimeoutMs: number;
  readonly closed: AbortSignal;
}

/** The files to publish, or the ID of the change to undo. */
type Source = { readonly files: ProfileFiles } | { readonly undo: string };

interface Candidate {
  readonly proposal: ProposeRevisionResponse;
  readonly undo?: readable.ProposeUndoResponse;
}

const maxAttempts = 5;
const retryDelayMs = 500;
const pollIntervalMs = 500;

/** After these, the provisioner may or may not have carried out the request. */
const outageCodes: readonly StatusCode[] = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'CANCELLED'];

export class Changes {
  readonly #calls: ChangeCalls;

  constructor(calls: ChangeCalls) {
    this.#calls = calls;
  }

  list(): Promise<readable.ListChangesResponse> {
    return this.#call(changes.listChanges, {});
  }

  async get(id: string): Promise<readable.Change> {
    return changeOf(await this.#call(changes.getChange, { id }));
  }

  async stop(id: string): Promise<readable.Change> {
    return changeOf(await this.#call(changes.stopChange, { id }, this.#calls.longTimeoutMs));
  }

  async *review(
    source: Source,
    given: ApplyOptions & { readonly full?: boolean | undefined },
  ): AsyncGenerator<ChangeReview, void, undefined> {
    const options = await this.#prepare(given);
    const candidate = await this.#propose(source, given);
    const request = {
      revision: candidate.proposal.id,
      options: withUndo(options, candidate.undo),
      full: given.full ?? false,
    };
    const pages = pagesOf(async (pageToken) => {
      const page = await this.#withCandidate<readable.PlanChangeResponse>(source, given, () =>
        this.#call(changes.planChange, { ...request, pageToken }, this.#calls.longTimeoutMs),
      );
      return { page, nextPageToken: page.plan?.nextPageToken ?? '' };
    });
    for await (const { page } of pages) yield { ...page, ...candidate };
  }

  /** Every attempt has the same ID and the same base, so none can apply twice or overwrite a newer publication. */
  async apply(source: Source, given: ApplyOptions): Promise<readable.Change> {
    const options = await this.#prepare(given);
    const { proposal, undo } = await this.#propose(source, given);
    const request = {
      id: randomUUID(),
      revision: proposal.id,
      base: given.base ?? proposal.base,
      commit: given.commit ?? undo?.commit ?? '',
      isUndo: undo !== undefined,
      options: withUndo(options, undo),
    };
    const send = async () =>
      changeOf(await this.#call(changes.applyChange, request, this.#calls.longTimeoutMs));
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#withCandidate(source, given, send);
      } catch (error) {
        if (attempt === 1 && !isOutage(error)) throw error;
        const canRetry = isOutage(error) && attempt < maxAttempts && !this.#calls.closed.aborted;
        if (!canRetry) return await this.#findApplied(request.id, error);
        await pause(retryDelayMs, this.#calls.closed);
      }
    }
  }

  async wait(id: string, given: AbortSignal | undefined): Promise<readable.Change> {
    const signal = AbortSignal.any([this.#calls.closed, ...(given ? [given] : [])]);
    // The ID of a revision would otherwise move on to a later change.
    let fullId = id;
    let isReachable = true;
    while (!signal.aborted) {
      try {
        const change = await this.get(fullId);
        if (!change.active) return change;
        fullId = change.id;
        isReachable = true;
      } catch (error) {
        if (!isOutage(error)) throw error;
        if (isReachable && !signal.aborted) this.#calls.warn(`${error.message}; trying again`);
        isReachable = false;
      }
      await pause(pollIntervalMs, signal);
    }
    throw new SlipwayError('CANCELLED', `stopped waiting for change ${fullId}, which continues`);
  }

  /** A retry can fail although an earlier attempt, whose reply was lost, has succeeded. */
  async #findApplied(id: string, failure: unknown): Promise<readable.Change> {
    return await this.get(id).catch((error: unknown) => {
      const isAbsent = error instanceof SlipwayError && error.code === 'NOT_FOUND';
      if (!(failure instanceof SlipwayError) || (isAbsent && !isOutage(failure))) throw failure;
      const { code, reason, message } = failure;
      const advice = `change ${id} may have been applied; look it up before you apply again`;
      throw new SlipwayError(code, `${message}; ${advice}`, { reason, cause: failure });
    });
  }

  /** A candidate is in the memory of one member, so it is lost by a restart or a failover. */
  async #withCandidate<T>(source: Source, given: ApplyOptions, use: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await use();
      } catch (error) {
        const isUnknown = error instanceof SlipwayError && error.reason === 'CANDIDATE_UNKNOWN';
        if (!isUnknown || attempt === maxAttempts) throw error;
        await this.#propose(source, given);
      }
    }
  }

  async #propose(source: Source, { profilesFile = 'profiles.yaml' }: ApplyOptions): Promise<Candidate> {
    const { longTimeoutMs } = this.#calls;
    if ('files' in source) {
      const files = { profilesFile, files: wireFiles(source.files) };
      return { proposal: await this.#call(revisions.proposeRevision, { files }, longTimeoutMs) };
    }
    const request = { change: source.undo };
    const undo: readable.ProposeUndoResponse = await this.#call(changes.proposeUndo, request, longTimeoutMs);
    if (undo.proposal === undefined) throw new SlipwayError('INTERNAL', 'the reply has no proposal');
    return { proposal: undo.proposal, undo };
  }

  /** Converts the options, and waits until their filter would select all of its nodes. */
  async #prepare({ filter: given, wait, skipped = [], ...options }: ApplyOptions): Promise<ChangeOptions> {
    if (!Array.isArray(skipped)) throw new SettingsError('skipped must be a list of identities');
    if (wait !== undefined && !(Number.isFinite(wait) && wait >= 0))
      throw new SettingsError('wait must be a number of 0 or more');
    const filter = this.#calls.nodeFilter(given);
    if (filter.health.length + filter.findings.length > 0) await this.#calls.assessed();
    return {
      ...ChangeOptions.create({ ...options, skipped } as object),
      filter,
      wait: wait === undefined ? undefined : toDuration(wait),
    };
  }

  async #call<Readable, Req>(
    method: Method<Req, object>,
    request: NoInfer<Req>,
    timeoutMs?: number,
  ): Promise<Readable> {
    return await this.#calls.call<Readable, Req>(method, request, timeoutMs).catch((error: unknown) => {
      if (!(error instanceof SlipwayError) || error.code !== 'UNIMPLEMENTED') throw error;
      const message = 'the provisioner is too old to carry out changes; upgrade it, or use "slipway apply"';
      throw new SlipwayError('UNIMPLEMENTED', message, { cause: error });
    });
  }
}

function withUndo(options: ChangeOptions, undo: Candidate['undo']): ChangeOptions {
  const named = { ...options, undo: undo?.change?.id ?? '' };
  if (undo?.defaults === undefined) return named;
  const { defaults } = undo;
  const hasBatch = options.batchSize !== 0 || options.batchPercent !== 0;
  const { batchSize, batchPercent } = hasBatch ? options : defaults;
  const wait = defaults.wait === undefined ? undefined : toDuration(defaults.wait);
  return { ...named, batchSize, batchPercent, wait: options.wait ?? wait };
}

function wireFiles(files: ProfileFiles): { path: string; content: Buffer }[] {
  if (typeof files !== 'object' || files === null)
    throw new SettingsError('files must be an object with the content of each path');
  return Object.entries(files).map(([path, content]) => {
    if (typeof content !== 'string' && !(content instanceof Uint8Array))
      throw new SettingsError(`the content of ${path} must be a string or a Uint8Array`);
    return { path, content: Buffer.from(content) };
  });
}

function changeOf({ change }: readable.GetChangeResponse): readable.Change {
  if (change === undefined) throw new SlipwayError('INTERNAL', 'the reply has no change');
  return change;
}

function isOutage(error: unknown): error is SlipwayError {
  return error instanceof SlipwayError && outageCodes.includes(error.code);
}

/** Keeps the process alive, unlike the timers of Clock. Ends early if the signal is aborted. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return setTimeout(ms, undefined, { signal }).catch(() => {});
}
