// The stable reason codes that an agent sends in google.rpc.ErrorInfo when it rejects a call.

/** Domain of every ErrorInfo that Slipway sends. */
export const errorDomain = 'slipway';

export const agentReasons = [
  'IDENTITY_MISMATCH',
  'REBOOTED',
  'PROOF_INVALID',
  'NOT_PROVISIONING',
  'PROVISIONING',
  'STOPPING',
  'LOCKED',
  'STALE_FENCE',
  'ARGUMENT_INVALID',
  'KEY_CHANGED',
  'PROVISIONING_ENABLED',
] as const;

export type AgentReason = (typeof agentReasons)[number];

/** Returns undefined for an unknown reason, which an agent of another version may send. */
export function parseAgentReason(text: string): AgentReason | undefined {
  return agentReasons.find((reason) => reason === text);
}
