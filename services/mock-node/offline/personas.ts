// Lets the demo predict how many nodes of a swarm get each persona.

export { countsOf } from '../personas/assignment.ts';
