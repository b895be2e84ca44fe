// Selects the services of an activation. On a managed node, the activation can change their definitions.

import { isDeepStrictEqual } from 'node:util';
import type { ManagedSettings } from '../../../shared/agent/state/managed-settings.js';
import { changesAny } from './file-transaction.js';
import type { HooksOptions } from './hooks.js';
import type { Journal, Transaction } from './journal.js';
import { mergeServices } from './management.js';
import { Service, type ServiceSettings } from './service.js';

type Settings = Readonly<Record<string, ServiceSettings>>;
type Managed = Pick<Journal, 'managed' | 'new_managed' | 'dropped_services' | 'stopped_services'>;

export class ServiceSet {
  readonly #own: Settings;
  readonly #hookOptions: HooksOptions;

  /** @param own the services in the agent's settings */
  constructor(own: Settings, hookOptions: HooksOptions) {
    this.#own = own;
    this.#hookOptions = hookOptions;
  }

  /** Returns the services that the latest activation installs, in the order in which their hooks run. */
  next(journal: Managed): Service[] {
    return this.#build(this.#settingsOf(journal.new_managed));
  }

  /** Returns every known service. An installed definition takes precedence, because the new one may have caused the failure. */
  all(journal: Managed): Service[] {
    const [next, installed] = [this.#settingsOf(journal.new_managed), this.#settingsOf(journal.managed)];
    return this.#build({ ...next, ...journal.dropped_services, ...installed });
  }

  /** A name is skipped if the service has since been removed from the settings. */
  named(journal: Managed, names: readonly string[] = []): Service[] {
    return this.all(journal).filter(({ name }) => names.includes(name));
  }

  /** Returns true if the service was defined before the latest activation. */
  isInstalled(journal: Managed, name: string): boolean {
    return Object.hasOwn(this.#settingsOf(journal.managed), name);
  }

  /** Returns the services that have a changed file, or a file and a new definition. See {@link changesAny}. */
  changed(journal: Managed, transaction: Transaction): Service[] {
    const [before, after] = [journal.managed?.services ?? {}, journal.new_managed?.services ?? {}];
    return this.next(journal).filter(
      (service) =>
        changesAny(transaction, (path) => service.owns(path)) ||
        (Object.hasOwn(after, service.name) &&
          !isDeepStrictEqual(before[service.name], after[service.name]) &&
          transaction.changes.some(({ path }) => service.owns(path))),
    );
  }

  /** Returns the site's services that the transaction drops together with a file that no other service owns. */
  dropped(journal: Managed, { changes }: Transaction): Service[] {
    const next = this.next(journal);
    const orphans = changes.filter(
      ({ path, action, original }) =>
        (action === 'REMOVE' || original !== undefined) && !next.some((service) => service.owns(path)),
    );
    return this.#build(journal.managed?.services ?? {})
      .filter(({ name }) => !next.some((each) => each.name === name))
      .filter((service) => orphans.some(({ path }) => service.owns(path)));
  }

  /**
   * Returns the services whose hooks undo those of `started`, and the dropped ones that were stopped. An installed service
   * takes the place of a new one that took over its files, because the new one's `activate` may have caused the failure.
   */
  toRestore(journal: Managed, started: readonly Service[], { changes }: Transaction): Service[] {
    const installed = this.#build(this.#settingsOf(journal.managed));
    const names = started.flatMap((service) => {
      if (installed.some(({ name }) => name === service.name)) return service.name;
      const former = installed.filter((each) =>
        changes.some(({ path }) => each.owns(path) && service.owns(path)),
      );
      const own = former.length === 0 || service.hooks.has('rollback') ? [service] : [];
      return [...own, ...former].map(({ name }) => name);
    });
    return this.named(journal, [...names, ...(journal.stopped_services ?? [])]);
  }

  #settingsOf(managed: ManagedSettings | undefined): Settings {
    return mergeServices(this.#own, managed);
  }

  #build(settings: Settings): Service[] {
    return Object.entries(settings).map(([name, each]) => new Service(name, each, this.#hookOptions));
  }
}

/** Returns undefined for no services, so that the journal omits the field. */
export function namesOf(services: readonly Service[]): string[] | undefined {
  return services.length === 0 ? undefined : services.map(({ name }) => name);
}
