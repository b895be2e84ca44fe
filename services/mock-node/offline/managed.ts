// Exports the facts of managed mock nodes and the paths of their recorded settings and hooks, for the demo.

export type { Machine } from '../platform/agent-facts.js';
export { managedFactsOf } from '../platform/facts.js';
export { hooksPath, managedSettingsPath } from '../platform/management.js';
export { maxFactsBytes } from '../swarm/node-list.js';
