// Event subscribers that stay connected for the whole soak test. One of them stalls after its first message.

import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import type { LagReport } from '../../../fleets/subscribers/subscriber-pool.ts';
import { Program } from '../../process/program.ts';
import { withTimeout } from '../timeout.ts';

const readers = 9;
const stalled = 1;

/** Long enough for a busy machine. */
const timeoutMs = 60_000;

export class Subscribers {
  readonly #pool: Program;

  private constructor(pool: Program) {
    this.#pool = pool;
  }

  /** Starts the subscribers and resolves when all are connected. */
  static async start(stack: Stack): Promise<Subscribers> {
    const address = `127.0.0.1:${stack.ports.provisioner}`;
    const args = [address, String(readers), String(stalled), stack.trust?.certificates ?? ''];
    const pool = new Program('fleets/subscribers/subscriber-pool.ts', args);
    await withTimeout(pool.line(), timeoutMs, 'all subscribers to connect');
    return new Subscribers(pool);
  }

  /**
   * Returns each reader's total event count, and the delivery lag since the previous call.
   *
   * @throws Error if the subscriber process has exited or does not respond
   */
  async stats(): Promise<LagReport> {
    this.#pool.send('RESET');
    return withTimeout(this.#pool.json<LagReport>(), timeoutMs, 'subscriber statistics');
  }
}
