// Resolves the filters and the selection of the nodes page to node records.

import { randomUUID } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import { type AssessmentWait, whenAssessed } from '../../../client/assessment.ts';
import { pageSize, pagesOf } from '../../../client/pages.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { NodeFilter, type NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { assessmentWait } from '../../connection/assessment.ts';
import { type ExportRequest, maxNamedNodes, type SavedSelection, type Selection } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { ifCurrent } from './current-records.ts';
import { HttpError } from './http.ts';
import { nodeFilter } from './query-parameters.ts';

/** An empty list of identities would select every node. */
export const selectionSchema: z.ZodType<Selection> = z.union([
  z.strictObject({ identities: z.array(z.string()).min(1).max(maxNamedNodes) }),
  z.strictObject({ id: z.string(), count: z.int() }),
]);

export const exportSchema: z.ZodType<ExportRequest> = z.union([
  selectionSchema,
  z.strictObject({ query: z.string() }),
]);

/**
 * The selections of all matching nodes that the dashboard keeps.
 * @limit commands The least recently used is dropped. Select again.
 */
const maxSaved = 16;

/** Fixes the names of "select all", so that an action leaves out the nodes that start to match later. */
export class Selections {
  readonly #api: ProvisionerApi;
  readonly #wait: AssessmentWait;
  readonly #saved = new LRUCache<string, readonly string[]>({ max: maxSaved });

  constructor(api: ProvisionerApi, clock: Clock) {
    this.#api = api;
    this.#wait = assessmentWait(api.getFleetHealth, clock);
  }

  async save(query: URLSearchParams): Promise<SavedSelection> {
    const [id, names] = [randomUUID(), [] as string[]];
    for await (const records of this.pages({ query: String(query) }))
      names.push(...records.map(({ identity }) => identity));
    this.#saved.set(id, names);
    return { id, count: names.length };
  }

  /** @throws HttpError if the selection is no longer kept */
  names(selection: Selection): readonly string[] {
    const names = 'id' in selection ? this.#saved.get(selection.id) : selection.identities;
    if (names === undefined) throw new HttpError(409, 'this selection has expired; select the nodes again');
    return names;
  }

  /** Yields the current records of the nodes. */
  async *pages(request: ExportRequest): AsyncGenerator<readonly NodeRecord[]> {
    for (const filter of this.#filters(request)) {
      const fetch = (pageToken: string) =>
        whenAssessed(() => this.#api.listNodeRecords({ filter, pageSize, pageToken }), this.#wait);
      for await (const page of pagesOf(fetch)) yield ifCurrent(page).records;
    }
  }

  #filters(request: ExportRequest): NodeFilter[] {
    if ('query' in request) return [nodeFilter(new URLSearchParams(request.query))];
    const names = this.names(request);
    return Array.from({ length: Math.ceil(names.length / maxNamedNodes) }, (_, index) =>
      NodeFilter.create({ identities: names.slice(index * maxNamedNodes, (index + 1) * maxNamedNodes) }),
    );
  }
}
