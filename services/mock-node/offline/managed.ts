// Exports the facts of managed mock nodes and the path of their recorded settings, for the demo.

export type { Machine } from '../platform/agent-facts.js';
export { managedFactsOf } from '../platform/facts.js';
export { managedSettingsPath } from '../platform/management.js';
export { maxFactsBytes } from '../swarm/node-list.js';
