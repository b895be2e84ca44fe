// Checks the node key in every reply to Identify, so that no other call reaches a machine that may not use its name.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { CopyGuard } from '../../cycle/sightings/copy-guard.ts';
import { accessOf, type NamePolicy, needsJwt, needsProof } from '../../model/binding.ts';
import { type NodeAgent, NodeCallError, type NodeDescription } from '../../model/node-agent.ts';
import type { Bindings } from './bindings.ts';

export interface GuardOptions extends NamePolicy {
  readonly bindings: Pick<Bindings, 'get' | 'holds'>;
  readonly copyGuard?: Pick<CopyGuard, 'assertCleared'> | undefined;
  readonly clock: Clock;
}

/** Replaces the client's `identify` with one that applies the name's binding, and returns the client. */
export function guarded(agent: NodeAgent, options: GuardOptions): NodeAgent {
  const identify = agent.identify.bind(agent);
  agent.identify = async (limits) => {
    // Every conversation with a node begins with this call, and one that has begun may finish.
    await options.copyGuard?.assertCleared(limits.signal);
    return withAccess(await identify(limits), options);
  };
  return agent;
}

/** @throws NodeCallError */
function withAccess(node: NodeDescription, options: GuardOptions): NodeDescription {
  const { mode, bindings, clock } = options;
  if (!bindings.holds(node.identity)) return { ...node, isOwnedElsewhere: true };
  const binding = bindings.get(node.identity);
  const access = accessOf(binding, node, options, clock.now());
  if (typeof access === 'object') throw new NodeCallError({ kind: 'KEY_REFUSED', ...access });
  if (access === 'UNBOUND' && (mode === 'off' || node.nodeKey === undefined)) return node;
  const isProven = !binding?.provisional && !needsProof(binding, node.identity, options);
  const enrolment = access === 'BOUND' && isProven ? 'bound' : 'pending';
  const awaitsJwt = needsJwt(binding, node.identity, options);
  return { ...node, enrolment, isRebinding: access === 'REBIND', awaitsJwt };
}
