// Defines the flags of `slipway apply`, and converts them to a change's title and options.

import { ChangeOptions } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { fromDuration, toDuration } from '../../../shared/grpc/time.ts';
import { filterOf } from '../../options/node-filter.ts';
import { type RolloutFlags, waitMsOf } from '../../rollout/start.ts';
import type { Proposal } from './proposal.ts';

export interface Flags extends RolloutFlags {
  readonly revision?: string;
  readonly undo?: string;
  readonly undoOnFailure?: true;
  readonly allowBreaking?: true;
  readonly allowDeferred?: true;
  readonly allowOlder?: true;
  readonly message?: string;
  readonly full?: true;
  readonly verbose?: true;
}

/** Returns the title to send. Without one, the provisioner describes the change. */
export function titleOf({ candidate }: Proposal, { message }: Flags): string | undefined {
  return message ?? candidate.subject;
}

/** Gives an undo the pace of its change, unless the flags set another. */
export function withUndoDefaults(flags: Flags, { undo }: Proposal): Flags {
  if (undo?.defaults === undefined) return flags;
  const { batchSize, batchPercent, wait } = undo.defaults;
  const batch = batchPercent > 0 ? { percent: batchPercent } : { nodes: batchSize };
  return { batch, ...(wait && { wait: fromDuration(wait) }), ...flags };
}

/** Converts the flags. The provisioner has the same defaults as the command. */
export function optionsOf(flags: Flags, { undo }: Proposal): ChangeOptions {
  const { batch } = flags;
  return ChangeOptions.create({
    filter: filterOf(flags),
    from: flags.from ?? '',
    batchSize: batch !== undefined && 'nodes' in batch ? batch.nodes : 0,
    batchPercent: batch !== undefined && 'percent' in batch ? batch.percent : 0,
    maxFailures: flags.maxFailures ?? 0,
    wait: toDuration(waitMsOf(flags)),
    force: flags.force === true,
    allowRemoval: flags.allowRemoval === true,
    allowBreaking: flags.allowBreaking === true,
    allowDeferred: flags.allowDeferred,
    undoOnFailure: flags.undoOnFailure === true,
    undo: undo?.change.id ?? '',
  });
}
