// Lets the demo describe managed mock nodes, and read what they have received.

export type { Machine } from '../platform/agent-facts.js';
export { managedFactsOf } from '../platform/facts.js';
export { managedSettingsPath } from '../platform/management.js';
export { maxFactsBytes } from '../swarm/node-list.js';
