// Polls all node disks during provisioning, to detect inconsistent states that a crash would leave behind.

import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { nodesOnDisk } from '../../support/e2e/nodes-on-disk.ts';

export interface DiskObservations {
  /** How many times all disks were read. */
  readonly rounds: number;
  /** The number of node reads that found a configuration. */
  readonly configured: number;
  /** Every inconsistency that was seen. */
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
      { what: 'the disk monitor is stopped', timeoutMs: 600_000, everyMs: 20 },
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
