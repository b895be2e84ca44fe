// Checks the breaker of one provisioner instance. While it is open, only one run at a time probes the helper,
// and helper failures do not count against nodes.

import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';

export class BreakerChecker {
  readonly problems: string[] = [];
  readonly #limit: number;
  #open = false;
  /** Active runs that started while the breaker was open. */
  readonly #probes = new Set<string>();

  /** @param limit the number of consecutive helper failures that opens the breaker */
  constructor(limit: number) {
    this.#limit = limit;
  }

  observe(event: ProvisioningEvent): void {
    switch (event.type) {
      case 'BREAKER_OPENED':
        if (this.#open) this.#addProblem('opened while already open');
        if (event.failures !== this.#limit)
          this.#addProblem(`opened after ${event.failures} failures instead of ${this.#limit}`);
        this.#open = true;
        return;
      case 'BREAKER_CLOSED':
        if (!this.#open) this.#addProblem('closed while already closed');
        this.#open = false;
        this.#probes.clear();
        return;
      case 'RUN_STARTED':
        // A run without a fence ends immediately and makes no calls.
        if (!this.#open || event.fence === 0n) return;
        this.#probes.add(event.runId);
        if (this.#probes.size > 1)
          this.#addProblem(`${event.identity} started while another probe was active`);
        return;
      case 'RUN_FINISHED':
        this.#probes.delete(event.runId);
        if (this.#open && event.reason.startsWith('HELPER_')) {
          this.#addProblem(`${event.identity} failed with ${event.reason} while the breaker was open`);
        }
    }
  }

  #addProblem(problem: string): void {
    this.problems.push(`breaker: ${problem}`);
  }
}
