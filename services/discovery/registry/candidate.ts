// Chooses which of several newcomers gets the lease if the incumbent is gone.

import type { Announcement } from '../model/announcement.js';
import { isSameBoot } from '../model/boot.js';
import type { Lease } from './lease.js';

/**
 * Prefers the latest announcement unless the previous one has a higher priority. Otherwise an impostor that
 * reports constantly would take the identity whenever the real node reboots.
 */
export function preferred(
  lease: Lease,
  previous: Announcement | undefined,
  latest: Announcement,
): Announcement {
  if (previous === undefined || priority(lease, latest) >= priority(lease, previous))
    return merged(previous, latest);
  return previous;
}

/** Higher wins. */
function priority(lease: Lease, candidate: Announcement): number {
  // A boot that is shutting down does not need the lease.
  if (candidate.type === 'SHUTDOWN') return 0;
  // The incumbent's next boot has the same address.
  if (candidate.address === lease.address) return 3;
  // The candidate has the incumbent's key, so the incumbent has moved.
  if (candidate.certificateSha256 !== '' && isSameBoot(candidate, lease)) return 2;
  return 1;
}

/** Keeps the earlier report's event, such as STARTUP, when an ALIVE from the same boot follows it. */
function merged(previous: Announcement | undefined, latest: Announcement): Announcement {
  if (previous === undefined || !isSameBoot(previous, latest) || latest.type !== 'ALIVE') return latest;
  const { type, eventId, runId, configurationDigest, serviceProblems } = previous;
  return { ...latest, type, eventId, runId, configurationDigest, serviceProblems };
}
