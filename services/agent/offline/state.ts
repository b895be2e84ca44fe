// Lets the agent's package list the state that a purge deletes.

export { stateEntries } from '../control/state-entries.ts';
