// Stores a run's delivery before Configure, for later plans, updates and renewals.

import { messageOf } from '../../../../../shared/errors.ts';
import { credentialId } from '../../../../../shared/model/installation.ts';
import { clockSkewMs } from '../../../content/certificates/signer.ts';
import type { Rejection } from '../../../model/binding.ts';
import { termsOf } from '../../../model/delivery.ts';
import { type DeliveryMatch, matchDeliveries } from '../../../model/delivery-match.ts';
import type { RunContext, StepResult } from '../run-context.ts';
import { inputOf, required } from '../run-context.ts';
import { certificatesAfter, credentialExpiry, sentCredentials } from '../sent-credentials.ts';
import { usesNodeKey } from './enrol.ts';

const storeRetryMs = 5_000;

/** Returns a deferral if the store fails and the node's renewals would depend on it. */
export async function storeDelivery(run: RunContext): Promise<Rejection | undefined> {
  const { deliveries, session, task, update } = run;
  const reply = required(run.reply, "the helper's reply");
  if (!deliveries?.isEnabled) return undefined;
  try {
    const delivery = update?.delivery ?? (await deliveries.describe(session.runId, inputOf(run), reply));
    // A renewal can have other terms than the configuration that it belongs to.
    const { digests } = delivery.renewal ? await deliveries.digest(task.node.identity, reply) : delivery;
    const sentAt = Math.floor(run.clock.now());
    const dates = { notBefore: sentAt - clockSkewMs, issuedAt: sentAt };
    const sent = sentCredentials(run).map((each) => ({
      ...each,
      ...dates,
      terms: termsOf(digests, credentialId(each)),
    }));
    const staying = update?.selection?.staying ?? [];
    const issued = [...sent, ...staying].map(
      ({ path: _path, keyPath: _key, caPath: _ca, issuer: _issuer, ...rest }) => rest,
    );
    const match = update?.match ?? (await matchLastDelivered(run));
    await deliveries.store(
      task.node.identity,
      {
        ...delivery,
        issued,
        certificates: certificatesAfter(run),
        credentialExpiresAt: credentialExpiry(run),
      },
      [match?.installed?.runId, match?.granted?.runId],
    );
    run.credentialList = {
      sent: sent.map(({ kind, name, path = '', terms = '', authority = '' }) => {
        const paths = reply.issueCertificate?.named?.find((each) => each.paths?.certificate === name)?.paths;
        const named = paths && { name: paths.certificate, keyPath: paths.key, caPath: paths.ca, authority };
        return { kind, path, terms, ...(named && { named }) };
      }),
      keptPaths: delivery.renewal ? [] : staying.flatMap(({ path }) => path ?? []),
      sentAt,
    };
    return undefined;
  } catch (error) {
    const deferral = storeUnavailable(error);
    if (usesNodeKey(run)) return deferral;
    const fields = { event: 'delivery_not_stored', identity: task.node.identity, run_id: session.runId };
    run.log.warn(fields, `${deferral.message}; plans will list the node as unknown`);
    return undefined;
  }
}

/** A provisioning run must keep the last delivery too, because the node can return from a snapshot instead. */
async function matchLastDelivered({
  task,
  deliveries,
  lastDeliveredTo,
}: RunContext): Promise<DeliveryMatch | undefined> {
  const { identity } = task.node;
  const runId = lastDeliveredTo?.(identity);
  return runId && deliveries && matchDeliveries(await deliveries.list(identity), { runId }, runId);
}

/** Turns a failure of the store into the end of the step. */
export function orDeferral<T>(work: Promise<T>): Promise<T | Extract<StepResult, { kind: 'ENDED' }>> {
  return work.catch((error: unknown) => ({ kind: 'ENDED', outcome: storeUnavailable(error) }));
}

export function storeUnavailable(error: unknown): Rejection {
  const message = `cannot use the store: ${messageOf(error)}`;
  return { kind: 'DEFERRED', cause: 'STORE_UNAVAILABLE', message, retryAfterMs: storeRetryMs };
}
