// Checks whether a call-home node is alive when another boot claims its identity. Its stream is bound to its boot
// key, so an echoed heartbeat proves as much as Identify would. A node without a stream has until its next report,
// unless the claim comes from its own next boot.

import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { Incumbent, ProbeResult, Prober } from '../model/prober.ts';
import type { Switchboard } from './switchboard.ts';

export interface RoutingProberOptions {
  /** Probes the nodes that listen on a port. */
  readonly direct: Prober;
  readonly switchboard: Pick<Switchboard, 'find'>;
  readonly timeoutMs: number;
  readonly clock: Clock;
}

const pollMs = 100;

/** Returns a prober that uses each node's route. */
export function routingProber(options: RoutingProberOptions): Prober {
  return {
    identify: (address, certificateSha256, signal, incumbent) =>
      incumbent !== undefined && isCallHome(address)
        ? probe(options, incumbent, certificateSha256 ?? '', signal)
        : options.direct.identify(address, certificateSha256, signal),
  };
}

async function probe(
  { switchboard, timeoutMs, clock }: RoutingProberOptions,
  { identity, bootId, hasSuccessor }: Incumbent,
  certificateSha256: string,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const boot = { identity, bootId, certificateSha256 };
  const caller = switchboard.find(boot);
  if (caller !== undefined) {
    const { stream, reports } = caller;
    const heartbeat = stream?.ping() ?? 0;
    const echoDueAt = clock.monotonic() + timeoutMs;
    while (switchboard.find(boot) === caller) {
      if (caller.reports > reports || stream?.hasEchoed(heartbeat)) {
        return { kind: 'ANSWERED', ...boot, provisioning: !caller.stopping, version: '' };
      }
      const hasStream = caller.stream !== undefined;
      if (hasSuccessor && !hasStream) break;
      const deadline = hasStream ? echoDueAt : caller.dueAt;
      if (clock.monotonic() >= deadline) break;
      await sleep(clock, pollMs, signal);
    }
  }
  return { kind: 'SILENT', why: 'the node neither answered on its stream nor called again' };
}
