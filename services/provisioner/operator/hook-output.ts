// Implements GetHookOutput: fetches the output that a managed node has withheld. The output may contain secrets, so it
// goes only to the caller.

import { type Identity, newRunId } from '../../../shared/model/identity.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import { describe } from '../cycle/run/retry/retry-policy.ts';
import { Session } from '../cycle/run/session.ts';
import { ControlError } from '../model/control-error.ts';
import { NodeCallError } from '../model/node-agent.ts';
import type { NodeRecord } from '../model/node-record.ts';
import { type IdentifiedNode, type IdentifyOptions, withIdentifiedNode } from './identify-node.ts';
import { toControlError } from './node-refusal.ts';

export interface HookOutputOptions extends IdentifyOptions {
  readonly rpcTimeoutMs: number;
}

const readOnNode = "read hook-failures.log in its agent's state_dir";

/**
 * Makes one attempt, and returns empty text if the node has withheld nothing.
 *
 * @throws ControlError, or the signal's reason
 */
export async function fetchHookOutput(
  options: HookOutputOptions,
  { identity, address }: Pick<NodeRecord, 'identity' | 'address'>,
  signal: AbortSignal,
): Promise<string> {
  // A rollback starts a new boot, which the record may not have yet. The node key authenticates any boot.
  const node = { identity, address, certificateSha256: '', anyBoot: true };
  try {
    return await withIdentifiedNode(options, identity, { kind: 'KNOWN', node }, signal, (identified) =>
      request(identified, options.rpcTimeoutMs, signal),
    );
  } catch (error) {
    const cause = error instanceof ControlError && error.kind === 'UNREACHABLE' ? error.cause : undefined;
    throw cause instanceof NodeCallError ? unreachable(identity, address, cause) : error;
  }
}

async function request(
  { agent, found }: IdentifiedNode,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const { identity } = found;
  if (!found.features.managed)
    throw new ControlError(
      'NOT_NOW',
      'NOT_MANAGED',
      `${identity} is not a managed node, so it keeps its hooks' output; ${readOnNode}`,
    );
  if (found.enrolment !== 'bound') throw notEnrolled(identity);
  // An enrolled node needs no secret, and ignores the fence of an inspection.
  const caller = new Session(newRunId(), 0n, [], 'inspection').caller(found);
  try {
    const output = await agent.getHookOutput?.(caller, { timeoutMs, signal });
    if (output !== undefined) return output;
  } catch (error) {
    if (!(error instanceof NodeCallError)) throw error;
    const { failure } = error;
    if (failure.kind === 'STATUS' && failure.reason === 'NOT_PROVISIONING') throw notEnrolled(identity);
    if (failure.kind !== 'STATUS' || failure.code !== 'UNIMPLEMENTED')
      throw toControlError(identity, failure);
  }
  throw new ControlError(
    'NOT_NOW',
    'FEATURE_MISSING',
    `${identity} runs agent ${found.version}, which cannot send its hooks' output; upgrade it, or ${readOnNode}`,
  );
}

function notEnrolled(identity: Identity): ControlError {
  const message = `${identity} is not enrolled with a node key, so it keeps its hooks' output; ${readOnNode}`;
  return new ControlError('NOT_NOW', 'NOT_ENROLLED', message);
}

function unreachable(identity: Identity, address: string, cause: NodeCallError): ControlError {
  // The failed tunnel makes discovery hold that stream.
  const retry = isCallHome(address)
    ? '. Without call_home_keep_open, repeat the command after its next check-in, whose stream discovery now holds'
    : '';
  const message = `${identity} is not reachable: ${describe(cause.failure)}. Check that its agent is running${retry}`;
  return new ControlError('UNREACHABLE', 'UNREACHABLE', message, { cause });
}
