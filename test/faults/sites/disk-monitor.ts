// Looks at the disks of all nodes again and again while somebody works on them, as whoever reads them would find them
// if the machines stopped there and then.

import type { Stack } from '../../../cli/launch/stack.js';
import { until } from '../../../cli/launch/until.js';
import { nodesOnDisk } from '../../support/e2e/nodes-on-disk.js';

export interface DiskObservations {
  /** How many times all disks were read. */
  readonly rounds: number;
  /** How many of the nodes that were read had something configured. */
  readonly configured: number;
  /** What was not of a piece at any moment. */
  readonly problems: readonly string[];
}

export class DiskMonitor {
  readonly #stack: Pick<Stack, 'nodesDirectory'>;
  readonly #problems = new Set<string>();
  readonly #polling: Promise<unknown>;
  #rounds = 0;
  #configured = 0;
  #stopped = false;

  constructor(stack: Pick<Stack, 'nodesDirectory'>) {
    this.#stack = stack;
    this.#polling = until(
      async () => {
        await this.#readDisks();
        return this.#stopped;
      },
      { what: 'the watch is over', timeoutMs: 600_000, everyMs: 20 },
    );
    this.#polling.catch(() => {});
  }

  async end(): Promise<DiskObservations> {
    this.#stopped = true;
    await this.#polling;
    return { rounds: this.#rounds, configured: this.#configured, problems: [...this.#problems] };
  }

  async #readDisks(): Promise<void> {
    this.#rounds++;
    for (const [name, node] of await nodesOnDisk(this.#stack)) {
      if (node.status !== 'NONE') this.#configured++;
      for (const problem of node.problems) this.#problems.add(`${name}, ${node.status}: ${problem}`);
    }
  }
}
