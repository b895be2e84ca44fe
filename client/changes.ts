// Implements the client's methods for changes: validates their options, and converts them to and from wire types.

import { randomUUID } from 'node:crypto';
import { messageOf } from '../shared/errors.ts';
import type * as readable from '../shared/gen/readable/slipway/provisioner/v1/changes.ts';
import {
  type Change,
  ChangeOptions,
  ChangeServiceService as changes,
  type ProposeUndoResponse,
  type ReviewedNodes,
} from '../shared/gen/slipway/provisioner/v1/changes.ts';
import type { NodeFilter } from '../shared/gen/slipway/provisioner/v1/fleet.ts';
import { toDuration } from '../shared/grpc/time.ts';
import type { ApplyOptions, ChangeReview, ProfileFiles } from './api.ts';
import { ChangeApi, type ChangeSource, UncertainChangeError, type WireCall } from './change-api.ts';
import { readableMessage } from './readable.ts';
import { SettingsError } from './settings-error.ts';
import { SlipwayError } from './slipway-error.ts';
import type { Method } from './transport.ts';

export interface ChangeCalls {
  /** Rejects with SlipwayError. */
  call<Req, Res>(method: Method<Req, Res>, request: Req, timeoutMs: number): Promise<Res>;
  nodeFilter(filter: object | undefined): NodeFilter;
  /** Resolves once the provisioner has assessed every node. */
  assessed(): Promise<unknown>;
  warn(message: string): void;
  /** The deadline of a lookup, and the time for which `apply` retries one. */
  readonly shortTimeoutMs: number;
  /** The deadline of the calls that carry the files or plan the fleet. */
  readonly longTimeoutMs: number;
  readonly closed: AbortSignal;
}

/** The files to publish, or the ID of the change to undo. */
type Source = { readonly files: ProfileFiles } | { readonly undo: string };

const lookups: readonly string[] = [changes.getChange.path, changes.listChanges.path];

export class Changes {
  readonly #calls: ChangeCalls;
  readonly #api: ChangeApi;

  constructor(calls: ChangeCalls) {
    this.#calls = calls;
    this.#api = new ChangeApi(this.#call);
  }

  async list(): Promise<readable.ListChangesResponse> {
    return readableMessage('ListChangesResponse', await this.#call(changes.listChanges, {}));
  }

  async get(id: string): Promise<readable.Change> {
    return readableChange(await this.#api.get(id));
  }

  async stop(id: string): Promise<readable.Change> {
    return readableChange(await this.#api.stop(id));
  }

  async *review(
    given: Source,
    options: ApplyOptions & { readonly full?: boolean | undefined },
  ): AsyncGenerator<ChangeReview, void, undefined> {
    const source = wireSource(given, options);
    const prepared = await this.#prepare(options);
    const { proposal, undo } = await this.#api.propose(source);
    const request = { revision: proposal.id, options: withUndo(prepared, undo), full: options.full ?? false };
    const candidate: Pick<ChangeReview, 'proposal' | 'undo'> = {
      proposal: readableMessage('ProposeRevisionResponse', proposal),
      ...(undo && { undo: readableMessage<readable.ProposeUndoResponse>('ProposeUndoResponse', undo) }),
    };
    for await (const page of this.#api.plan(source, request))
      yield { ...readableMessage<readable.PlanChangeResponse>('PlanChangeResponse', page), ...candidate };
  }

  async apply(given: Source, options: ApplyOptions): Promise<readable.Change> {
    const source = wireSource(given, options);
    const described = { title: textOf('title', options.title), author: textOf('author', options.author) };
    const reviewed = wireReviewed(options.reviewed);
    const prepared = await this.#prepare(options);
    const { proposal, undo } = await this.#api.propose(source);
    const request = {
      id: randomUUID(),
      revision: proposal.id,
      base: options.base ?? proposal.base,
      commit: options.commit ?? undo?.commit ?? '',
      isUndo: undo !== undefined,
      options: withUndo(prepared, undo),
      ...described,
      reviewed,
    };
    const wait = { maxOutageMs: this.#calls.shortTimeoutMs, leave: this.#calls.closed };
    try {
      return readableChange(await this.#api.apply(source, request, wait));
    } catch (error) {
      if (!(error instanceof UncertainChangeError)) throw error;
      const { cause } = error;
      if (!(cause instanceof SlipwayError)) throw cause;
      const advice = `change ${request.id} may have been applied; look it up before you apply again`;
      throw new SlipwayError(cause.code, `${cause.message}; ${advice}`, { reason: cause.reason, cause });
    }
  }

  async wait(id: string, given: AbortSignal | undefined): Promise<readable.Change> {
    const leave = AbortSignal.any([this.#calls.closed, ...(given ? [given] : [])]);
    const onOutage = (error: unknown) => this.#calls.warn(`${messageOf(error)}; trying again`);
    const wait = { maxOutageMs: Number.POSITIVE_INFINITY, leave, onOutage };
    try {
      leave.throwIfAborted();
      const change = await this.#api.until(id, ({ active }) => !active, wait);
      if (!change.active) return readableChange(change);
    } catch (error) {
      if (!leave.aborted) throw error;
    }
    throw new SlipwayError('CANCELLED', `stopped waiting for change ${id}, which continues`);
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

  readonly #call: WireCall = async (method, request) => {
    const { shortTimeoutMs, longTimeoutMs } = this.#calls;
    const timeoutMs = lookups.includes(method.path) ? shortTimeoutMs : longTimeoutMs;
    return await this.#calls.call(method, request, timeoutMs);
  };
}

function withUndo(options: ChangeOptions, undo: ProposeUndoResponse | undefined): ChangeOptions {
  const named = { ...options, undo: undo?.change?.id ?? '' };
  if (undo?.defaults === undefined) return named;
  const hasBatch = options.batchSize !== 0 || options.batchPercent !== 0;
  const { batchSize, batchPercent } = hasBatch ? options : undo.defaults;
  return { ...named, batchSize, batchPercent, wait: options.wait ?? undo.defaults.wait };
}

function wireSource(source: Source, { profilesFile = 'profiles.yaml' }: ApplyOptions): ChangeSource {
  if (!('files' in source)) return source;
  if (typeof source.files !== 'object' || source.files === null)
    throw new SettingsError('files must be an object with the content of each path');
  const files = Object.entries(source.files).map(([path, content]) => {
    if (typeof content !== 'string' && !(content instanceof Uint8Array))
      throw new SettingsError(`the content of ${path} must be a string or a Uint8Array`);
    return { path, content: Buffer.from(content) };
  });
  return { files: { profilesFile, files } };
}

function wireReviewed(reviewed: ApplyOptions['reviewed']): ReviewedNodes | undefined {
  if (reviewed === undefined) return undefined;
  if (!Array.isArray(reviewed?.identities) || !(reviewed.plannedAt instanceof Date))
    throw new SettingsError(
      'reviewed must have a list of identities, and the Date plannedAt of the first page',
    );
  return { identities: [...reviewed.identities], plannedAt: reviewed.plannedAt };
}

function textOf(name: string, value: unknown): string | undefined {
  if (value === undefined || typeof value === 'string') return value;
  throw new SettingsError(`${name} must be a string`);
}

function readableChange(change: Change): readable.Change {
  return readableMessage('Change', change);
}
