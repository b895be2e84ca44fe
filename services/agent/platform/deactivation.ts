// Deactivates services. The journal is written before each hook, so that it runs at most once, even if it reboots the machine.

import { messageOf } from '../../../shared/errors.js';
import { maxUnstoppedServices } from '../../../shared/model/installation.js';
import { clip } from '../../../shared/text.js';
import { maxSummaryBytes } from './failure-text.js';
import type { HookRunner } from './hook-runner.js';
import type { Journal } from './journal.js';
import type { Service } from './service.js';
import { namesOf, type ServiceSet } from './service-set.js';

export interface DeactivationOptions {
  readonly journal: () => Journal;
  /** Changes the journal durably. */
  readonly record: (changes: Partial<Journal>) => void;
  readonly services: ServiceSet;
  readonly runner: HookRunner;
  readonly signal: AbortSignal;
}

export class Deactivation {
  readonly #options: DeactivationOptions;

  constructor(options: DeactivationOptions) {
    this.#options = options;
  }

  /** Deactivates the services in the journal's `services_to_deactivate`. */
  async stopListed(): Promise<void> {
    const { journal, record, services, runner } = this.#options;
    const due = services.named(journal(), journal().services_to_deactivate);
    for (const [index, { hooks }] of due.entries()) {
      const later = namesOf(due.slice(index + 1));
      const dropped = later === undefined ? undefined : journal().dropped_services;
      record({ services_to_deactivate: later, dropped_services: dropped });
      await runner.deactivate(hooks);
    }
  }

  /**
   * Deactivates the services that the open transaction drops. That precedes the commit, because the node's connection to
   * its site may need one of them. A hook's failure is recorded for the site, and does not fail the activation.
   *
   * @returns a description of the failure if the journal cannot be written
   */
  async stopDropped(): Promise<string | undefined> {
    const { journal, services, signal } = this.#options;
    const { transaction, stopped_services: stopped = [] } = journal();
    if (transaction === undefined) return undefined;
    try {
      for (const service of services.dropped(journal(), transaction))
        if (!stopped.includes(service.name)) await this.#stopDropped(service, transaction.run_id);
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      return clip(`cannot record the stop of a dropped service: ${messageOf(error)}`, maxSummaryBytes);
    }
  }

  async #stopDropped({ name, hooks }: Service, runId: string): Promise<void> {
    const { journal, record, runner } = this.#options;
    record({ stopped_services: [...(journal().stopped_services ?? []), name] });
    const message = await runner.deactivate(hooks, 'a dropped service may still be running');
    if (message === undefined) return;
    const unstopped = [...(journal().unstopped_services ?? []), { name, run_id: runId, message }];
    record({ unstopped_services: unstopped.slice(-maxUnstoppedServices) });
  }
}
