// CONFIGURE step: sends the whole configuration in one call. The first attempt is the run's point of no
// return.

import { supportOf } from '../../../model/helper.ts';
import { type Caller, type CallLimits, NodeCallError } from '../../../model/node-agent.ts';
import { configurationDigestOf } from '../../node-client/convert.ts';
import { configurationFrom } from '../configuration.ts';
import { configurationRefusal } from '../decision.ts';
import { reconcileConfigure } from '../retry/reconcile.ts';
import { asCaller, callNode } from '../retry/retry-loop.ts';
import { describe } from '../retry/retry-policy.ts';
import { failStep, type RunContext, required, type StepResult } from '../run-context.ts';
import { credentialExpiry, sentConfiguration } from '../sent-credentials.ts';

export async function configure(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const refusal = refusalOfReply(run);
  return refusal ? failStep(run, 'CONFIGURE', refusal, 0) : await sendConfiguration(run, maxAttempts);
}

/** Returns why the reply cannot be sent to the run's node, or undefined if it can. */
export function refusalOfReply({
  reply,
  node,
  enrolment,
  update,
}: RunContext): ReturnType<typeof configurationRefusal> {
  const support = supportOf(required(node, 'the node'));
  const isRenewal = update?.kind === 'renewal';
  return configurationRefusal(
    required(reply, "the helper's reply"),
    { ...support, isRenewal },
    enrolment.certificateGuard,
  );
}

export async function sendConfiguration(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const reply = required(run.reply, "the helper's reply");
  const expiresAt = credentialExpiry(run);
  const mustReconnect = run.update?.kind === 'update' && run.node?.features.reconnectCheck === true;
  const configuration = configurationFrom({
    // Each needs its feature, because the agent's digest may cover every field that it receives.
    validForMs:
      run.node?.features.updates && expiresAt ? Math.max(0, expiresAt - run.clock.now()) : undefined,
    credentialList: run.node?.features.installation ? run.credentialList : undefined,
    masksSecrets: run.node?.features.secretValues,
    keepOriginals: run.node?.features.originals && run.settings.keepOriginals,
    // A helper's contract is that an omitted attribute keeps its value.
    resetAttributes: run.node?.features.attributeResets && reply.profile !== undefined,
    reconnectTimeoutMs: mustReconnect ? run.settings.reconnectTimeoutMs : undefined,
    reply,
    credentials: run.credentials,
    certificates: run.certificates,
    csrSslDir: run.csr?.sslDir ?? '',
    keyDirectory: run.key?.directory ?? '',
  });
  const digest = configurationDigestOf(configuration);
  run.configurationDigest = digest;
  run.confirmations.expect({
    node: run.task.node,
    runId: run.session.runId,
    configurationDigest: digest,
    sent: sentConfiguration(run),
  });
  run.cancellation.passPointOfNoReturn();

  const attempt = async (caller: Caller, limits: CallLimits) => {
    const committed = await run.agent.configure(caller, configuration, limits);
    if (committed !== digest) {
      const message = `the node committed a different configuration than it was sent (digest ${committed})`;
      throw new NodeCallError({ kind: 'REPLY_INVALID', message });
    }
  };
  const result = await callNode(run, {
    step: 'CONFIGURE',
    maxAttempts,
    timeoutMs: run.settings.rpcTimeoutMs,
    fenced: true,
    attempt: asCaller(run, attempt),
    reconciler: {
      done: undefined,
      decide: (answer) => reconcileConfigure(answer, digest),
      unsettled: (lost) => {
        run.configured = 'PERHAPS_CONFIGURED';
        return { kind: 'FAILED', reason: 'RPC_FAILED', message: describe(lost) };
      },
    },
  });
  if (result.kind === 'START_OVER') run.cancellation.revertPointOfNoReturn();
  if (result.kind !== 'REPLY') return result;
  run.configured = 'CONFIGURED';
  // A slow store must not delay the restart.
  void run.bindings?.markConfigured(required(run.node, 'the node'));
  return { kind: 'COMPLETED', tries: result.tries };
}
