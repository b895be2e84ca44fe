// Lists a site's changes, and resolves any printed ID to its change and its rollout.

import {
  type Change,
  ChangeServiceService as changes,
  type ListChangesResponse,
} from '../../shared/gen/slipway/provisioner/v1/changes.ts';
import {
  type Rollout,
  RolloutServiceService as rollouts,
} from '../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { quote } from '../../shared/text.ts';
import { CommandError, exitCodes, UsageError } from '../command-error.ts';
import type { Connection } from './connect.ts';

type Caller = Pick<Connection<unknown>, 'call'>;

/** A change has no rollout if it has updated no node, and a rollout has no change unless `apply` started it. */
export type Resolved =
  | { readonly rollout: Rollout; readonly change: Change | undefined }
  | { readonly rollout: undefined; readonly change: Change };

export const minPrefixLength = 4;

/** Returns undefined if the site does not publish its profiles. @throws CommandError */
export function listChanges({ call }: Caller, timeoutMs?: number): Promise<ListChangesResponse | undefined> {
  return call(changes.listChanges, {}, timeoutMs).catch(unlessPublishingOff);
}

/**
 * Finds what an ID names.
 *
 * @param typed the ID of a rollout, a change, a revision or a commit, or its beginning
 * @throws CommandError with the exit code `notFound` if no single change matches, or UsageError for a short ID or several rollouts
 */
export async function resolveId(caller: Caller, typed: string): Promise<Resolved> {
  const id = typed.trim().toLowerCase();
  const exact = await findRollout(caller, id);
  if (exact !== undefined) return await withChange(caller, exact);
  if (id.length < minPrefixLength)
    throw new UsageError(`an ID has at least ${minPrefixLength} characters; ${whereToLook}`);
  const listed = await caller.call(rollouts.listRollouts, {});
  const [rollout, ...others] = listed.rollouts.filter((each) => each.id.startsWith(id));
  const named = await caller.call(changes.getChange, { id }).catch(changeError);
  const change = named instanceof CommandError ? undefined : named?.change;
  if (others.length > 0 || (rollout && change && rollout.change !== change.id))
    throw new UsageError(`several IDs start with ${printable(quote(id))}; type more of it`);
  if (rollout !== undefined) return await withChange(caller, rollout);
  if (change !== undefined) return { change, rollout: await findRollout(caller, change.rollout) };
  // The provisioner's message also explains an ambiguous ID.
  if (named instanceof CommandError) throw named;
  throw new CommandError(`there is no rollout ${printable(quote(id))}; ${whereToLook}`, {
    exitCode: exitCodes.notFound,
  });
}

const whereToLook = '"slipway rollout list" shows the IDs';

/** The provisioner accepts only a full ID. */
async function findRollout({ call }: Caller, id: string): Promise<Rollout | undefined> {
  if (id === '') return undefined;
  try {
    return (await call(rollouts.getRollout, { id, offset: 0 })).rollout;
  } catch (error) {
    if (isNotFound(error) || (error instanceof CommandError && error.exitCode === exitCodes.usage))
      return undefined;
    throw error;
  }
}

/** A rollout can outlive its change. */
async function withChange({ call }: Caller, rollout: Rollout): Promise<Resolved> {
  if (!rollout.change) return { rollout, change: undefined };
  const found = await call(changes.getChange, { id: rollout.change }).catch(changeError);
  return { rollout, change: found instanceof CommandError ? undefined : found?.change };
}

/** Returns the error of an unknown change instead of throwing it. */
function changeError(error: unknown): CommandError | undefined {
  return isNotFound(error) ? error : unlessPublishingOff(error);
}

function isNotFound(error: unknown): error is CommandError & { readonly exitCode: 3 } {
  return error instanceof CommandError && error.exitCode === exitCodes.notFound;
}

function unlessPublishingOff(error: unknown): undefined {
  if (!(error instanceof CommandError)) throw error;
  const isPublishingOff = error.cause instanceof RpcError && error.cause.reason === 'PUBLISHING_OFF';
  if (isPublishingOff) return undefined;
  throw error;
}
