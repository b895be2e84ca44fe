// CREDENTIALS step: signs the server token and encrypts the helper's key, once per pass so that Configure
// retries are identical. If signing is unavailable, the run waits instead of failing the node. A renewal fails, so
// that the node's certificates can be renewed without the token.

import { messageOf } from '../../../../../shared/errors.ts';
import { encryptKey, newX25519Pair, sharedSecret } from '../../../../../shared/trust/key-transfer.ts';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import type { ServerTokenIssuer } from '../../../../../shared/trust/server-token.ts';
import type { FailureReason } from '../../../model/outcome.ts';
import type { EncryptedKey } from '../configuration.ts';
import { decideCredentials } from '../decision.ts';
import { failStep, type RunContext, required, type StepResult } from '../run-context.ts';
import { replaces } from '../sent-credentials.ts';
import { unlessCancelled, wait } from '../wait.ts';

const pollIntervalMs = 1_000;

export async function makeCredentials(run: RunContext): Promise<StepResult> {
  const { clock, cancellation, settings } = run;
  const ed25519 = settings.features.ed25519 && replaces(run, 'SERVER_TOKEN');
  const issuer = ed25519 ? await usableIssuer(run) : undefined;
  if (cancellation.end !== undefined) return { kind: 'ENDED', outcome: cancellation.end };
  const startedAt = clock.monotonic();
  const fail = (reason: FailureReason, message: string) =>
    failStep(run, 'CREDENTIALS', { kind: 'FAILED', reason, message }, clock.monotonic() - startedAt);

  if (typeof issuer === 'string') return fail('SIGNING_FAILED', issuer);
  // Read the clock after the wait, because the helper's expiry may be relative to now.
  const now = Math.floor(clock.now() / 1000);
  const decided = decideCredentials(required(run.reply, "the helper's reply"), {
    identity: run.task.node.identity,
    features: { ...settings.features, ed25519 },
    publicKey: run.key && Buffer.from(run.key.publicKey).toString('hex'),
    encryptKey: run.token && encryptFor(run.token.ecdhPublic),
    now,
    serverJwtValidityMs: run.enrolment.serverJwtValidityMs,
  });
  if ('kind' in decided) return fail(decided.reason, decided.message);
  let serverJwt = '';
  if (decided.server !== undefined) {
    try {
      serverJwt = await required(issuer, 'the token signer').mint(decided.server.claims, now);
    } catch (error) {
      return fail('SIGNING_FAILED', messageOf(error));
    }
  }
  run.credentials = { serverJwt, tokenExpiresAt: decided.server?.claims.expiresAt, key: decided.key };
  return { kind: 'COMPLETED', tries: 1 };
}

/** Returns a function that encrypts a key for the node, or throws TrustError. */
export function encryptFor(nodeEcdhPublic: Uint8Array): (key: Secret) => EncryptedKey {
  return (key) => {
    const ours = newX25519Pair();
    const pem = encryptKey(key, sharedSecret(ours.privateKey, nodeEcdhPublic));
    return { pem, nodeEcdhPublic, provisionerEcdhPublic: ours.publicKey };
  };
}

/** Waits until the signing credentials are usable. Returns undefined if the run must end first, and the cause if it must not wait. */
async function usableIssuer(run: RunContext): Promise<ServerTokenIssuer | string | undefined> {
  const { cancellation, log, task, session, progress, update } = run;
  const signing = required(run.enrolment.signing, 'the token signer');
  let loggedReason = '';
  // An open update holds back the node's renewals, so it must end.
  if (update === undefined) cancellation.pauseTimeout();
  try {
    for (;;) {
      // A hung disk must not block a cancelled run.
      const state = await unlessCancelled(run, signing.current());
      if (state === undefined) return undefined;
      if (state.kind === 'USABLE') return state.issuer;
      if (update?.kind === 'renewal') return `${state.setting} ${state.why}`;
      progress.waitForCredentials(`${state.setting} ${state.why}`);
      if (state.why !== loggedReason) {
        const fields = { identity: task.node.identity, run_id: session.runId, step: 'CREDENTIALS' } as const;
        log.info(
          { event: 'signing_awaited', ...fields },
          `waiting for signing credentials: ${state.setting} ${state.why}`,
        );
        loggedReason = state.why;
      }
      await wait(run, pollIntervalMs);
    }
  } finally {
    progress.clearWait();
    cancellation.resumeTimeout();
  }
}
