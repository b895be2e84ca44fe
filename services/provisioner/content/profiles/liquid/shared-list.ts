// Lets all nodes share the results of filters on one list, and records which of those results a rendering has used.

import { type Liquid, toValueSync } from 'liquidjs';
import { ignoreErrors } from '../../../../../shared/errors.ts';
import { describeCall, equalitiesOf, type FilterCall, type FilterSite } from './filter-call.ts';
import type { ListCache } from './list-cache.ts';
import { maxAllocation } from './render-budget.ts';

type List = readonly unknown[];

/** A chain of filters on a shared list. The empty chain stands for the whole list. */
export type Chain = readonly FilterCall[];

/** The result of a chain within one rendering. */
interface Step {
  readonly chain: Chain;
  /** True if anything but a shared filter has looked at the result. */
  isRead: boolean;
  /** True if a longer chain begins with this one. */
  isExtended: boolean;
}

/** A list as a template holds it. */
interface View {
  readonly reader: ListReader;
  readonly items: List;
  readonly step: Step;
}

/** By the proxy that the template holds. */
const views = new WeakMap<object, View>();
/** Liquid probes every value for these, to detect promises and generators. */
const probedKeys: readonly PropertyKey[] = ['then', 'next'];
const maxChainLength = 16;

/** Gives one rendering access to a shared list. */
export class ListReader {
  /** The value for the template. */
  readonly list: List;
  readonly #cache: ListCache;
  readonly #steps: Step[] = [];
  #isNearLimit = false;

  constructor(items: List, cache: ListCache) {
    this.#cache = cache;
    this.list = this.#watch(items, this.#addStep([]));
  }

  /** The rendering has the same result with any list for which these chains do. An unused chain counts, because it can fail. */
  get usedChains(): Chain[] {
    // Any further item could make such a rendering fail.
    if (this.#isNearLimit) return [[]];
    return this.#steps
      .filter(({ chain, isRead, isExtended }) => isRead || (chain.length > 0 && !isExtended))
      .map(({ chain }) => chain);
  }

  /** Applies a filter to one of this reader's lists. @throws the filter's error */
  filter({ items, step }: View, site: FilterSite, args: List, run: (input: List) => unknown): unknown {
    const call =
      step.chain.length < maxChainLength ? ignoreErrors(() => describeCall(site, args)) : undefined;
    if (call === undefined) {
      step.isRead = true;
      return run(items);
    }
    step.isExtended = true;
    const next = this.#addStep([...step.chain, call]);
    const value = this.#cached(items, JSON.stringify(call), site, () =>
      this.#runOnCandidates(items, site, args, run),
    );
    this.#isNearLimit ||= site.context.getRegister('allocated', 0) > maxAllocation / 2;
    return Array.isArray(value) ? this.#watch(value, next) : value;
  }

  /** The index only narrows the input, so Liquid's own comparison still decides. The other items cannot cause an error. */
  #runOnCandidates(items: List, site: FilterSite, args: List, run: (input: List) => unknown): unknown {
    const positions = this.#cache.candidates(items, equalitiesOf(site, args));
    if (positions === undefined) return toValueSync(run(items));
    const result: unknown = toValueSync(run(positions.map((position) => items[position])));
    const isPosition = site.token.name.startsWith('find_index') && typeof result === 'number';
    return isPosition ? positions[result] : result;
  }

  #cached(items: List, key: string, { context }: FilterSite, compute: () => unknown): unknown {
    const known = this.#cache.get(items, key);
    if (known !== undefined) {
      // A node's result must not depend on which nodes were rendered before it.
      context.memoryLimit.use(known.allocated);
      return known.value;
    }
    const before = context.getRegister('allocated', 0);
    const value = compute();
    this.#cache.set(items, key, { value, allocated: context.getRegister('allocated', 0) - before });
    return value;
  }

  #addStep(chain: Chain): Step {
    const step = { chain, isRead: false, isExtended: false };
    this.#steps.push(step);
    return step;
  }

  /** Tags, operators and paths can all read a list, so only a proxy notices every use. */
  #watch(items: List, step: Step): List {
    const read = <T>(result: T): T => {
      step.isRead = true;
      return result;
    };
    const proxy = new Proxy(items, {
      get: (_, key) => (probedKeys.includes(key) ? undefined : read(Reflect.get(items, key))),
      has: (_, key) => read(Reflect.has(items, key)),
      ownKeys: () => read(Reflect.ownKeys(items)),
      getOwnPropertyDescriptor: (_, key) => read(Reflect.getOwnPropertyDescriptor(items, key)),
    });
    views.set(proxy, { reader: this, items, step });
    return proxy;
  }
}

/** Makes every filter share its results if its input comes from a {@link ListReader}. The filters must be pure. */
export function shareFilters(liquid: Liquid): void {
  for (const [name, filter] of Object.entries(liquid.filters)) {
    const handler = typeof filter === 'function' ? filter : filter.handler;
    liquid.registerFilter(name, function (input: unknown, ...args: unknown[]) {
      const run = (value: unknown): unknown => handler.call(this, value, ...args);
      const view = Array.isArray(input) ? views.get(input) : undefined;
      return view === undefined ? run(input) : view.reader.filter(view, this, args, run);
    });
  }
}
