// Sends the bindings to each connected discovery instance: changes at once, and all of them on connecting and then
// periodically, because discovery's copy expires.
//
// Discovery stores nothing, so after its restart another machine can hold the lease of a bound name until the
// bindings arrive. That machine receives nothing, because the provisioner checks the node key on each connection.

import { sleep, type Timer } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { PublishedBinding } from '../../cycle/sightings/discovery-client.ts';
import type { BindingFeed } from '../../cycle/sightings/watch.ts';
import { rebindableForMs } from '../../model/binding.ts';
import type { Runtime } from '../../model/runtime.ts';
import { attestationTimeoutMs } from '../../model/tpm.ts';
import type { Bindings } from './bindings.ts';
import type { Reservations } from './reservations.ts';

export interface PublisherOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly bindings: Pick<Bindings, 'get' | 'holds' | 'all'>;
  readonly reservations: Pick<Reservations, 'get'>;
}

interface Link {
  readonly send: Parameters<BindingFeed['start']>[0];
  readonly signal: AbortSignal;
  /** The names to send first, each with whether its node should be announced again. */
  readonly changed: Map<Identity, boolean>;
  backlog: Identity[];
  isSending: boolean;
  refresh: Timer | undefined;
}

const batchSize = 200;
const refreshMs = 600_000;
const retryMs = 1_000;
/** Longer than discovery keeps an entry. */
const maxWindowMs = 2 * 3_600_000;

export class BindingPublisher implements BindingFeed {
  readonly #options: PublisherOptions;
  readonly #links = new Set<Link>();

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  start(send: Link['send'], signal: AbortSignal): void {
    const backlog = [...this.#options.bindings.all.keys()];
    const link: Link = { send, signal, changed: new Map(), backlog, isSending: false, refresh: undefined };
    this.#links.add(link);
    signal.addEventListener('abort', () => {
      this.#links.delete(link);
      link.refresh?.cancel();
    });
    void this.#drain(link);
  }

  /** @param announce asks discovery to emit the node's state again, so that a machine that was refused is noticed */
  changed(identity: Identity, announce = false): void {
    for (const link of this.#links) {
      link.changed.set(identity, announce || link.changed.get(identity) === true);
      void this.#drain(link);
    }
  }

  /** Sends the names of partitions that this member has taken over. */
  restored(identities: readonly Identity[]): void {
    for (const link of this.#links) {
      link.backlog = link.backlog.concat(identities);
      void this.#drain(link);
    }
  }

  async #drain(link: Link): Promise<void> {
    const { bindings, clock, log } = this.#options;
    if (link.isSending) return;
    link.isSending = true;
    for (let failures = 0; !link.signal.aborted && link.changed.size + link.backlog.length > 0;) {
      link.refresh ??= clock.setTimer(refreshMs, () => {
        link.refresh = undefined;
        link.backlog = [...bindings.all.keys()];
        void this.#drain(link);
      });
      const batch = takeBatch(link);
      try {
        await link.send(batch.flatMap(([identity, announce]) => this.#entryOf(identity, announce)));
        failures = 0;
      } catch (error) {
        for (const [identity, announce] of batch)
          link.changed.set(identity, announce || link.changed.get(identity) === true);
        // The watch reports a lost connection sooner than this.
        if (++failures === 10)
          log.warn(
            { event: 'bindings_not_sent', why: messageOf(error) },
            'cannot send bindings to discovery; retrying',
          );
        await sleep(clock, retryMs, link.signal).catch(() => {});
      }
    }
    link.isSending = false;
  }

  #entryOf(identity: Identity, announce: boolean): PublishedBinding[] {
    const { bindings, reservations, clock } = this.#options;
    if (!bindings.holds(identity)) return [];
    const nodeKey = reservations.get(identity);
    // A reservation is not stored, so nothing else would end it after a restart or a takeover.
    if (nodeKey !== undefined)
      return [
        {
          identity,
          nodeKey,
          retired: false,
          rebindableForMs: 0,
          expiresInMs: attestationTimeoutMs,
          announce,
        },
      ];
    const binding = bindings.get(identity);
    const windowMs = Math.min(binding ? rebindableForMs(binding, clock.now()) : 0, maxWindowMs);
    return [
      {
        identity,
        nodeKey: binding?.nodeKey ?? '',
        retired: binding?.retired !== undefined,
        rebindableForMs: windowMs,
        announce,
      },
    ];
  }
}

function takeBatch({ changed, backlog }: Link): [Identity, boolean][] {
  const batch: [Identity, boolean][] = [];
  for (const entry of changed) {
    if (batch.push(entry) === batchSize) break;
  }
  for (const [identity] of batch) changed.delete(identity);
  const room = Math.min(batchSize - batch.length, backlog.length);
  return batch.concat(backlog.splice(backlog.length - room).map((identity) => [identity, false]));
}
