// Defines which agents are too old to be configured. Such an agent still checks in, renews and accepts its own upgrade.

import { oldestRelease } from '../../../shared/model/oldest-release.ts';
import type { NodeFeatures } from './node-agent.ts';

export const oldAgentFailure = {
  reason: 'AGENT_TOO_OLD',
  message: `the node's agent is older than ${oldestRelease}; upgrade its package, or set agent_release if the node is managed`,
} as const;

/** Decides by a feature that is new in that release, because an upgrade hook can change the version that a node reports. */
export function isOldAgent(features: NodeFeatures): boolean {
  return features.ecKeys !== true;
}
