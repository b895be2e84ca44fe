// Reads changes and rollouts for their pages. A site with files, or with an older provisioner, has only rollouts.

import { LRUCache } from 'lru-cache';
import { z } from 'zod';
import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { quote } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import { isUnimplemented } from '../../connection/extra.js';
import type { View } from '../../presentation/text/view.js';
import type { ChangeDetails, ChangeRow } from '../protocol.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { changeDetails } from '../views/change.js';
import { changeRow, subjectOf, subjectsOf } from '../views/changes.js';
import { addResults, noResults, type ShownResults } from '../views/node-results.js';
import { HttpError } from './http.js';

type Api = Pick<ProvisionerApi, 'getRollout' | 'listRollouts' | 'getChange' | 'listChanges'>;

const cachedRollouts = 32;
const notStored = ['PUBLISHING_OFF', 'CHANGE_NOT_FOUND', 'ROLLOUT_NOT_FOUND'];

export class ChangeReader {
  readonly #api: Api;
  /** A rollout's entries never change, so each is fetched only once. */
  readonly #read = new LRUCache<string, { results: ShownResults; offset: number }>({ max: cachedRollouts });

  constructor(api: Api) {
    this.#api = api;
  }

  async list(view: View): Promise<ChangeRow[]> {
    const [{ rollouts }, changes] = await Promise.all([this.#api.listRollouts({}), this.#changes()]);
    return subjectsOf(rollouts, changes).map((subject) => changeRow(subject, view));
  }

  /**
   * @param id the full ID of a rollout, or any ID that GetChange accepts
   * @throws HttpError 404 if it names neither
   */
  async read(id: string, view: View): Promise<ChangeDetails> {
    const named = z.guid().safeParse(id).success ? await this.#rollout(id) : undefined;
    const change = await this.#change(named ? named.rollout.change : id);
    const shown = named ?? (await this.#rollout(change?.rollout));
    const subject = shown ? subjectOf(shown.rollout, change) : change && { change };
    if (subject === undefined)
      throw new HttpError(404, `no change or rollout has the ID ${quote(id)}, or several start with it`);
    const others = change?.undoes ? await this.#changes() : [];
    return changeDetails(subject, shown?.results ?? noResults, others, view);
  }

  async #changes(): Promise<Change[]> {
    return (await ifStored(this.#api.listChanges({})))?.changes ?? [];
  }

  async #change(id: string | undefined): Promise<Change | undefined> {
    return id ? (await ifStored(this.#api.getChange({ id })))?.change : undefined;
  }

  async #rollout(id: string | undefined): Promise<{ rollout: Rollout; results: ShownResults } | undefined> {
    if (!id) return undefined;
    let { results, offset } = this.#read.get(id) ?? { results: noResults, offset: 0 };
    for (;;) {
      const response = await ifStored(this.#api.getRollout({ id, offset }));
      if (response === undefined) return undefined;
      const { rollout = Rollout.create(), entries } = response;
      results = addResults(results, entries);
      offset += entries.length;
      this.#read.set(id, { results, offset });
      if (entries.length === 0 || offset >= rollout.entries) return { rollout, results };
    }
  }
}

/** Returns undefined if the site has no changes, or does not have the requested change or rollout. */
async function ifStored<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const reason = error.cause instanceof RpcError ? error.cause.reason : '';
    if (isUnimplemented(error) || notStored.includes(reason ?? '')) return undefined;
    throw error;
  }
}
