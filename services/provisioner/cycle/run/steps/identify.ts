// IDENTIFY step: checks the node's identity, provisioning mode and features. The boot ID in the reply takes
// precedence over the one in the sighting.

import type { NodeDescription } from '../../../model/node-agent.ts';
import type { Outcome } from '../../../model/outcome.ts';
import { callNode } from '../retry/retry-loop.ts';
import type { Fetched } from '../run.ts';
import { failStep, type RunContext, type StepResult } from '../run-context.ts';

export async function identify(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const startedAt = run.clock.monotonic();
  const result = await callNode(run, {
    step: 'IDENTIFY',
    maxAttempts,
    timeoutMs: run.settings.identifyTimeoutMs,
    fenced: false,
    attempt: (limits) => run.agent.identify(limits),
  });
  if (result.kind !== 'REPLY') return result;
  const refusal = check(run, result.value);
  if (refusal !== undefined) return failStep(run, 'IDENTIFY', refusal, run.clock.monotonic() - startedAt);
  run.node = result.value;
  run.session.setNode(result.value);
  if (!isFromSameBoot(run.fetched, run)) run.fetched = undefined;
  return { kind: 'COMPLETED', tries: result.tries };
}

/** Returns true if the cached data has the boot ID and certificate of the node that answered. */
function isFromSameBoot(fetched: Fetched | undefined, { node, task }: RunContext): boolean {
  return fetched?.bootId === node?.bootId && fetched?.certificateSha256 === task.node.certificateSha256;
}

function check(run: RunContext, node: NodeDescription): Extract<Outcome, { kind: 'FAILED' }> | undefined {
  const { identity } = run.task.node;
  if (node.identity !== identity) {
    const message = `${run.task.node.address} answers as ${node.identity}, not as ${identity}`;
    return { kind: 'FAILED', reason: 'IDENTITY_MISMATCH', message };
  }
  if (node.isOwnedElsewhere)
    return { kind: 'FAILED', reason: 'UNREACHABLE', message: 'the node has moved to another member' };
  if (!node.provisioning && run.update === undefined) {
    const message = 'the node is not in provisioning mode';
    return { kind: 'FAILED', reason: 'NOT_PROVISIONING', message };
  }
  const missing = features.filter((feature) => run.settings.features[feature] && !node.features[feature]);
  if (missing.length > 0) {
    const settings = missing.map((feature) => `features.${feature}`).join(' and ');
    const message = `the node does not support ${missing.join(' and ')}, required by ${settings}; update the node or turn the feature off`;
    return { kind: 'FAILED', reason: 'FEATURE_MISSING', message };
  }
  return undefined;
}

const features = ['jwt', 'ed25519', 'pki'] as const;
