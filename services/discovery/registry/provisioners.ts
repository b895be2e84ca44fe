// Lists the provisioners that have recently sent a heartbeat. An open connection would not show that its host is alive.

import type { Clock } from '../../../shared/async/clock.ts';
import {
  type Heartbeat,
  type HeartbeatReply,
  heartbeatTtlMs,
  type LiveProvisioner,
} from '../../../shared/model/heartbeat.ts';

/**
 * The other provisioners that a discovery instance lists in its reply to a heartbeat.
 * @limit discovery The provisioner with the oldest heartbeat is not listed.
 */
const maxProvisioners = 256;

export class LiveProvisioners {
  readonly #clock: Clock;
  readonly #createdAt: number;
  /** By instance ID, in the order of their last heartbeats. Times are monotonic. */
  readonly #entries = new Map<string, { readonly provisioner: LiveProvisioner; readonly heardAt: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#createdAt = clock.monotonic();
  }

  /** Records a heartbeat from this IP address, and returns the other provisioners. */
  record(heartbeat: Heartbeat, address: string): HeartbeatReply {
    const now = this.#clock.monotonic();
    const sequence = (this.#entries.get(heartbeat.provisioner)?.provisioner.sequence ?? 0) + 1;
    this.#entries.delete(heartbeat.provisioner);
    for (const [id, { heardAt }] of this.#entries)
      if (now - heardAt > heartbeatTtlMs || this.#entries.size > maxProvisioners) this.#entries.delete(id);
    const others = [...this.#entries.values()].map(({ provisioner }) => provisioner);
    this.#entries.set(heartbeat.provisioner, {
      provisioner: { ...heartbeat, address, sequence },
      heardAt: now,
    });
    return { others, uptimeMs: now - this.#createdAt };
  }
}
