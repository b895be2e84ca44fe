// Defines which agents are too old to be configured. Such an agent still checks in, renews and accepts its own upgrade.

import type { NodeFeatures } from './node-agent.ts';

export const oldestAgent = '0.7.0';

export const oldAgentFailure = {
  reason: 'AGENT_TOO_OLD',
  message: `the node's agent is older than ${oldestAgent}; upgrade its package, or set agent_release if the node is managed`,
} as const;

/** Decides by a feature that is new in that release, because an upgrade hook can change the version that a node reports. */
export function isOldAgent(features: NodeFeatures): boolean {
  return features.ecKeys !== true;
}

/** Returns true if the agent of this release is too old. */
export function isOldRelease(version: string): boolean {
  return /^0+\.0*[0-6]\./.test(version);
}
