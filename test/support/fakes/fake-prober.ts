// A fake prober. The test decides which agent, if any, responds at each address.

import type { ProbeResult, Prober } from '../../../services/discovery/model/prober.ts';
import type { BootId, Identity } from '../../../shared/model/identity.ts';

export interface FakeAgent {
  readonly identity: Identity;
  readonly bootId: BootId;
  readonly provisioning?: boolean;
  /** The hash of the agent's certificate. Omit it for an agent without TLS. */
  readonly certificateSha256?: string;
}

export class FakeProber implements Prober {
  /** Addresses that were probed, in order. */
  readonly probed: string[] = [];
  readonly #agents = new Map<string, FakeAgent>();
  readonly #held: (() => void)[] = [];
  #holding = false;
  #waiting = 0;
  /** The highest number of concurrent probes so far. */
  maxConcurrent = 0;

  /** Sets the agent at an address, or removes it if `agent` is undefined. */
  place(address: string, agent: FakeAgent | undefined): void {
    if (agent === undefined) this.#agents.delete(address);
    else this.#agents.set(address, agent);
  }

  /** Blocks probes until {@link release} is called. */
  hold(): void {
    this.#holding = true;
  }

  /** Unblocks waiting and future probes. */
  release(): void {
    this.#holding = false;
    for (const go of this.#held.splice(0)) go();
  }

  async identify(
    address: string,
    certificateSha256: string | undefined,
    signal: AbortSignal,
  ): Promise<ProbeResult> {
    this.probed.push(address);
    this.maxConcurrent = Math.max(this.maxConcurrent, ++this.#waiting);
    if (this.#holding) await new Promise<void>((resolve) => this.#held.push(resolve));
    this.#waiting--;
    signal.throwIfAborted();
    const agent = this.#agents.get(address);
    if (agent === undefined) return { kind: 'SILENT', why: 'connection refused' };
    const answer = { kind: 'ANSWERED', version: '1.0.0', certificateSha256: '', provisioning: true } as const;
    const result = { ...answer, ...agent };
    if (certificateSha256 !== undefined && result.certificateSha256 !== certificateSha256) {
      return { kind: 'SILENT', why: 'another certificate' };
    }
    return result;
  }
}
