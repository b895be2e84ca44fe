// Decorates an agent with the injected faults that change a call's result.

import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import type { IneffectiveRelease } from '../platform/mock-platform.ts';
import type { Effects } from './injection.ts';
import { overrideCalls } from './override-calls.ts';

/** Returns the agent to use for one call. */
export function withFaults(agent: ServedAgent, effects: Effects): ServedAgent {
  if (effects.size === 0) return agent;
  const calls: Partial<ServedAgent> = {};
  if (effects.has('wrong-identity')) {
    calls.identify = () => {
      const { identity, ...rest } = agent.identify();
      const other = `${identity.startsWith('x') ? 'y' : 'x'}${identity.slice(1)}`;
      return { identity: parseIdentity(other) ?? identity, ...rest };
    };
  }
  if (effects.has('no-effect')) {
    calls.updateRelease = (call, release) => {
      const marked: IneffectiveRelease = { ineffective: true, ...release };
      return agent.updateRelease(call, marked);
    };
  }
  if (effects.has('wrong-digest')) {
    calls.configure = async (call, configuration) => {
      const digest = Buffer.from(await agent.configure(call, configuration), 'hex');
      return Buffer.from(digest.map((byte) => byte ^ 0xff)).toString('hex');
    };
  }
  return overrideCalls(agent, calls);
}
