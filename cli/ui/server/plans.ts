// Computes plans in the background and keeps the latest, so that a rollout applies the plan that the operator saw.

import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { LRUCache } from 'lru-cache';
import { whenAssessed } from '../../../client/assessment.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { assessmentWait } from '../../connection/assessment.ts';
import { checkFilter } from '../../connection/names.ts';
import { failedElsewhere, fetchPlan, type Plan, type PlanApi } from '../../connection/plan.ts';
import { type FilterOptions, filterOf } from '../../options/node-filter.ts';
import type { View } from '../../presentation/text/view.ts';
import type { PlanView } from '../protocol.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { planView, type ReviewedPlan } from '../views/plan.ts';
import { ifCurrent } from './current-records.ts';
import { HttpError } from './http.ts';
import { filterOptions } from './query-parameters.ts';

interface Job {
  readonly id: string;
  readonly filter: FilterOptions;
  readonly startedAt: Date;
  readonly stop: AbortController;
  readonly result: Promise<ReviewedPlan>;
  readonly progress: { planned: number };
}

/** The plans that the dashboard keeps. @limit commands The least recently used is dropped. Plan again. */
const maxPlans = 8;
/** The age of a plan in the dashboard. @limit commands The plan expires. Plan again. */
const maxAgeMs = 3_600_000;
/** A large plan takes longer than a proxy waits for a response, so the page polls. */
const responseWaitMs = 1000;

export class Plans {
  readonly #api: ProvisionerApi;
  readonly #clock: Clock;
  readonly #jobs = new LRUCache<string, Job>({ max: maxPlans, dispose: ({ stop }) => stop.abort() });

  constructor(api: ProvisionerApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
  }

  /** Returns the progress or the result of the plan `run`. A new filter replaces the previous plan of that run. */
  async read(query: URLSearchParams, view: View): Promise<PlanView> {
    const filter = filterOptions(query);
    const run = query.get('run') ?? '';
    const known = this.#jobs.get(run);
    const job = known && isDeepStrictEqual(known.filter, filter) ? known : this.#start(filter);
    this.#jobs.set(run, job);
    const answered = new AbortController();
    const waited = sleep(this.#clock, responseWaitMs, answered.signal);
    const plan = await Promise.race([job.result, waited]).finally(() => answered.abort());
    return plan ? planView(job.id, plan, job.startedAt, view) : { state: 'running', ...job.progress };
  }

  /** @throws HttpError if the plan is no longer kept */
  get(id: string): Promise<Plan> {
    return this.#find(id)[1].result;
  }

  /** Removes the plan, so that it starts only one rollout. @throws HttpError if it is no longer kept */
  claim(id: string): void {
    this.#jobs.delete(this.#find(id)[0]);
  }

  #find(id: string): readonly [run: string, Job] {
    const entry = [...this.#jobs.entries()].find(([, job]) => job.id === id);
    if (entry === undefined || this.#clock.now() - entry[1].startedAt.getTime() > maxAgeMs)
      throw new HttpError(409, 'this plan has expired or was applied; plan again');
    return entry;
  }

  async #review(planNodes: PlanApi['planNodes'], filter: FilterOptions): Promise<ReviewedPlan> {
    const filterWarnings = await checkFilter(this.#api, filterOf(filter));
    const plan = await fetchPlan({ planNodes }, filterOf(filter));
    return { ...plan, filterWarnings, failedElsewhere: await failedElsewhere(this.#api, plan) };
  }

  #start(filter: FilterOptions): Job {
    const stop = new AbortController();
    const progress = { planned: 0 };
    const throwIfReplaced = () => {
      if (stop.signal.aborted) throw new HttpError(409, 'newer plans have replaced this one; plan again');
    };
    const wait = { ...assessmentWait(this.#api.getFleetHealth, this.#clock), report: throwIfReplaced };
    const planNodes: PlanApi['planNodes'] = async (request) => {
      throwIfReplaced();
      const page = await whenAssessed(() => this.#api.planNodes(request), wait);
      progress.planned += page.nodes.length;
      return ifCurrent(page);
    };
    const result = this.#review(planNodes, filter);
    // The next request reports the failure.
    result.catch(() => {});
    return { id: randomUUID(), filter, startedAt: new Date(this.#clock.now()), stop, result, progress };
  }
}
