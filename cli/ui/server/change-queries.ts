// Reads the changes for the pages of the rollouts. A site with files, or with an older provisioner, has none.

import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { CommandError } from '../../command-error.js';
import { isUnimplemented } from '../../connection/extra.js';
import type { View } from '../../presentation/text/view.js';
import type { ChangeDetails, RolloutListItem } from '../protocol.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { changeDetails, rolloutList } from '../views/changes.js';

export async function readRolloutList(
  api: Pick<ProvisionerApi, 'listRollouts' | 'listChanges'>,
  view: View,
): Promise<RolloutListItem[]> {
  const [{ rollouts }, listed] = await Promise.all([api.listRollouts({}), ifStored(api.listChanges({}))]);
  return rolloutList(rollouts, listed?.changes ?? [], view);
}

export async function readChange(
  api: Pick<ProvisionerApi, 'getChange'>,
  id: string,
  view: View,
): Promise<ChangeDetails> {
  const { change = Change.create() } = await api.getChange({ id });
  return changeDetails(change, view);
}

/** Returns null if the site has no changes, or no longer has the requested one. */
export async function ifStored<T>(call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const reason = error.cause instanceof RpcError ? error.cause.reason : '';
    if (isUnimplemented(error) || reason === 'PUBLISHING_OFF' || reason === 'CHANGE_NOT_FOUND') return null;
    throw error;
  }
}
