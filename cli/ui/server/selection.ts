// Resolves the filters and the selection of the nodes page to node records.

import { randomUUID } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { z } from 'zod';
import { pageSize, pagesOf } from '../../../client/pages.js';
import { NodeFilter, type NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { sentence } from '../../presentation/text/sentence.js';
import {
  type ExportRequest,
  maxNamedNodes,
  problemLabels,
  type SavedSelection,
  type Selection,
} from '../protocol.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { HttpError } from './http.js';
import { nodeFilter } from './query-parameters.js';

/** An empty list of identities would select every node. */
export const selectionSchema: z.ZodType<Selection> = z.union([
  z.strictObject({ identities: z.array(z.string()).min(1).max(maxNamedNodes) }),
  z.strictObject({ id: z.string(), count: z.int() }),
]);

export const exportSchema: z.ZodType<ExportRequest> = z.union([
  selectionSchema,
  z.strictObject({ query: z.string() }),
]);

const maxSaved = 16;

/** Returns the filter of the nodes page, which is undefined if no node can match, and a note if it is incomplete. */
export async function resolveFilter(
  api: ProvisionerApi,
  query: URLSearchParams,
): Promise<{ readonly filter: NodeFilter | undefined; readonly note: string }> {
  const [filter, problem] = [nodeFilter(query), query.get('problem')];
  if (!problem) return { filter, note: '' };
  if (!Object.hasOwn(problemLabels, problem))
    throw new HttpError(400, `problem must be one of ${Object.keys(problemLabels).join(', ')}`);
  const { groups, unavailable } = await api.listNodeProblems({ limit: maxNamedNodes });
  const { count = 0, identities = [] } = groups.find(({ reason }) => reason === problem) ?? {};
  const cut = `Only the first ${counted(identities.length, 'node')} of ${count.toLocaleString('en')} with this problem are included.`;
  const notes = unavailable.map((why) => sentence(`Not included: ${printable(why)}`));
  return {
    filter: count === 0 ? undefined : { ...filter, identities },
    note: [...(count > identities.length ? [cut] : []), ...notes].join(' '),
  };
}

/** Fixes the names of "select all", so that an action leaves out the nodes that start to match later. */
export class Selections {
  readonly #api: ProvisionerApi;
  readonly #saved = new LRUCache<string, readonly string[]>({ max: maxSaved });

  constructor(api: ProvisionerApi) {
    this.#api = api;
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
    for (const filter of await this.#filters(request)) {
      const fetch = (pageToken: string) => this.#api.listNodeRecords({ filter, pageSize, pageToken });
      for await (const { records } of pagesOf(fetch)) yield records;
    }
  }

  async #filters(request: ExportRequest): Promise<NodeFilter[]> {
    if ('query' in request) {
      const { filter } = await resolveFilter(this.#api, new URLSearchParams(request.query));
      return filter === undefined ? [] : [filter];
    }
    const names = this.names(request);
    return Array.from({ length: Math.ceil(names.length / maxNamedNodes) }, (_, index) =>
      NodeFilter.create({ identities: names.slice(index * maxNamedNodes, (index + 1) * maxNamedNodes) }),
    );
  }
}
