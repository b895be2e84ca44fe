// Checks that a new machine whose content has failed is tried again soon after its content changes.

import type { Simulation } from '../../simulation/simulation.ts';
import { hasProfile, isSame } from './content.ts';
import type { Ledger } from './ledger.ts';

/** Well below the shortest backoff. */
const maxWaitSeconds = 20;
/** A machine that was deferred or has rejected its payload does not reboot. It may have no host until its next report. */
const reportSeconds = 60;

/** Checks once a second from now on. Time counts only while the machine is up, and its owner can start a run. */
export function watchBackoffs(ledger: Ledger, simulation: Simulation): void {
  const waited = new Map<string, number>();
  const check = () => {
    for (const { identity, phase } of simulation.nodes) {
      const owner = simulation.ownerOf(identity);
      const canRun = phase === 'PROVISIONING' && owner?.isServing && owner.pause.record === undefined;
      const seconds = canRun && hasNewContent(ledger, identity) ? (waited.get(identity) ?? 0) + 1 : 0;
      waited.set(identity, seconds);
      const hasRebooted = ledger.lastOutcomes.get(identity) === 'PROVISIONED';
      ledger.require(
        seconds !== maxWaitSeconds + (hasRebooted ? 0 : reportSeconds),
        `${identity} still backs off, although its content has changed`,
      );
    }
    simulation.clock.setTimer(1_000, check);
  };
  check();
}

function hasNewContent(ledger: Ledger, identity: string): boolean {
  const last = ledger.deliveriesTo(identity).at(-1);
  const revision = ledger.current?.revision;
  if (revision === undefined || !hasProfile(revision, identity)) return false;
  if (last?.hook?.hasPassed !== false) return false;
  return !isSame(last.content, ledger.wanted(revision, identity));
}
