// Stores a run's delivery before Configure, for later plans, updates and renewals.

import { messageOf } from '../../../../shared/errors.js';
import type { RunId } from '../../../../shared/model/identity.js';
import { parseRunId } from '../../../../shared/model/identity.js';
import type { Rejection } from '../../model/binding.js';
import { credentialExpiry } from '../credential-expiry.js';
import type { RunContext } from '../run-context.js';
import { required } from '../run-context.js';
import { inputOf } from './ask-helper.js';
import { usesNodeKey } from './enrol.js';

const storeRetryMs = 5_000;

/** Returns a deferral if the store fails and the node's renewals would depend on it. */
export async function storeDelivery(run: RunContext): Promise<Rejection | undefined> {
  const { deliveries, session, task, credentials, certificates } = run;
  const reply = required(run.reply, "the helper's reply");
  if (!deliveries?.isEnabled) return undefined;
  try {
    const delivery = run.delivery ?? (await deliveries.describe(session.runId, inputOf(run), reply));
    const credentialExpiresAt = credentialExpiry(credentials, reply, certificates);
    await deliveries.store(task.node.identity, { ...delivery, credentialExpiresAt }, installedRunOf(run));
    return undefined;
  } catch (error) {
    const deferral = storeUnavailable(error);
    if (usesNodeKey(run)) return deferral;
    const fields = { event: 'delivery_not_stored', identity: task.node.identity, run_id: session.runId };
    run.log.warn(fields, `${deferral.message}; plans will list the node as unknown`);
    return undefined;
  }
}

/** Returns the run whose configuration an updated node has. A node in provisioning mode has none. */
export function installedRunOf({ node, task }: RunContext): RunId | undefined {
  return task.update && (node?.updateRunId ?? parseRunId(task.previous?.runId ?? ''));
}

export function storeUnavailable(error: unknown): Rejection {
  const message = `cannot use the store of deliveries: ${messageOf(error)}`;
  return { kind: 'DEFERRED', by: 'ENROLMENT', message, retryAfterMs: storeRetryMs };
}
