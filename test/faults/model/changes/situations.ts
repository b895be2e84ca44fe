// Lists the situations that the gate's histories must reach. An invariant proves nothing in a history that never tests it.

export const situations = [
  'several nodes of a change are updated at once',
  'a change starts while another updates a node of its profiles',
  'the first node of a second profile fails',
  'a first node fails although more failures are allowed',
  'a filtered change succeeds',
  'an absent node receives a change',
  'a machine is in its first configuration during a publication',
  'a machine that backs off gets new content',
  'a change leaves a frozen node behind',
  'a secret fails a change that asked for an undo',
  'an advised undo is run',
  'an undo goes back past the replaced revision',
  'an undo updates a node',
  'an undo leaves an outdated node alone',
  'a change is undone automatically',
  'a change is undone automatically after a takeover',
  'a process is killed between a publication and its event',
  'a process is killed before a stored change has published',
  'the other member takes over a change',
] as const;

export type Situation = (typeof situations)[number];
