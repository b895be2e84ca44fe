// Records the upgrades that replies request while features.upgrades is off, and logs the first one.

import type { HelperReply } from '../../model/helper.ts';
import { isSameRelease, maxVersionLength } from '../../model/release-version.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import { storableText } from '../../state/records/storable-text.ts';
import { versionProblem } from './decision.ts';
import { type ReplyObserver, type RunContext, required } from './run-context.ts';

/** Provisioning runs, updates and renewals share one instance, so that a process logs one warning. */
export class IgnoredUpgrades implements ReplyObserver {
  readonly #records: Pick<NodeRecords, 'get' | 'update' | 'flush'>;
  #hasWarned = false;

  constructor(records: Pick<NodeRecords, 'get' | 'update' | 'flush'>) {
    this.#records = records;
  }

  /** Replaces the ignored upgrade in the node's record with that of the reply, which may have none. */
  observe(run: RunContext, reply: HelperReply): void {
    const { identity } = run.task.node;
    const { runId } = run.session;
    const version = ignoredVersion(run, reply);
    const previous = this.#records.get(identity)?.ignoredUpgrade;
    if (version === undefined && previous === undefined) return;
    const ignoredUpgrade = version === undefined ? undefined : { version, runId };
    this.#records.update(identity, () => ({ ignoredUpgrade }));
    // No event carries this change, so a crash would lose it while it waits for the next batch.
    if (version !== previous?.version) void this.#records.flush();

    if (version === undefined || this.#hasWarned) return;
    this.#hasWarned = true;
    run.log.warn(
      { event: 'upgrade_ignored', identity, run_id: runId },
      'ignoring a requested upgrade, because upgrades are off; set features.upgrades and upgrades_repository to turn them on. This is logged once; "slipway fleet --finding UPGRADE_IGNORED" lists the nodes',
    );
  }
}

/** Returns undefined if no upgrade is ignored, and empty text for an invalid version, which could be a misplaced secret. */
function ignoredVersion({ settings, inventory }: RunContext, reply: HelperReply): string | undefined {
  if (settings.features.upgrades || reply.upgrade === '') return undefined;
  // These take precedence over an upgrade, whatever the setting is.
  if (reply.refuse || reply.defer || reply.shutdown) return undefined;
  if (versionProblem(reply.upgrade) !== undefined) return '';
  if (isSameRelease(required(inventory, 'the inventory').version, reply.upgrade)) return undefined;
  return storableText(reply.upgrade, maxVersionLength);
}
