// Builds an agent decorator from a set of replacement methods.

import type { ServedAgent } from '../../../shared/agent/core/agent.ts';

/** Returns an agent that uses `calls` for the methods that it defines, and `agent` for all others. */
export function overrideCalls(agent: ServedAgent, calls: Partial<ServedAgent>): ServedAgent {
  return new Proxy(agent, {
    get: (_, name) => {
      const member: unknown = Reflect.get(calls, name) ?? Reflect.get(agent, name, agent);
      // The agent's methods use private fields, which a proxy does not have.
      return typeof member === 'function' ? member.bind(agent) : member;
    },
  });
}
