// Exports the facts of managed mock nodes and the paths of their recorded settings and hooks, for the demo.

export type { Machine } from '../platform/agent-facts.ts';
export { managedFactsOf } from '../platform/facts.ts';
export { hooksPath, managedSettingsPath } from '../platform/management.ts';
export { maxFactsBytes } from '../swarm/node-list.ts';
