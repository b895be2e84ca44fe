// The failure matrix: the expected result of each fault at each step of a run. matrix/ tests every cell, and
// "npm run docs" copies the table to docs/reference/failure-matrix.md.

import type { OutcomeKind } from '../../services/provisioner/model/outcome.js';

/** The steps of a run, in their order; SHUTDOWN in the place of the last ones. */
export const steps = [
  'IDENTIFY',
  'GET_JWT',
  'GENERATE_KEY',
  'GET_INVENTORY',
  'GENERATE_CSR',
  'HELPER',
  'CREDENTIALS',
  'UPDATE_RELEASE',
  'CONFIGURE',
  'RESTART',
  'SHUTDOWN',
] as const;

export type FaultStep = (typeof steps)[number];

/** What can go wrong at each of them; what each is, {@link meanings} says. */
export const faults = [
  'crash of the provisioner',
  'crash of the node',
  'crash of discovery',
  'lost request',
  'lost reply',
  'duplicate',
  'hang',
  'pause',
  'reboot of the node',
] as const;

export type FaultName = (typeof faults)[number];

/** `LOST`: the run is lost with its process and has no outcome. Failures have their reason. */
export type FirstOutcome = 'LOST' | Exclude<OutcomeKind, 'FAILED' | 'UPGRADE_FAILED'> | `FAILED ${string}`;

/** What becomes of a node whose first run meets the fault at the step. */
export interface Cell {
  /** How that run ends. */
  readonly first: FirstOutcome;
  /** What the node is in the end. */
  readonly end: 'CONFIRMED' | 'SHUT_DOWN';
  /** How many runs it has. */
  readonly runs: number;
  /** How many configurations it commits. */
  readonly commits: number;
}

/** What each fault is at a step that calls the node, in one sentence for people who run fleets. */
export const meanings: Readonly<Record<FaultName, string>> = {
  'crash of the provisioner':
    'the provisioner is killed when the node has done what the step asks and before the reply is there; it is back 2 seconds later and knows nothing',
  'crash of the node':
    'the process of the agent is killed, or the power of the machine cut, when the work is done and before the reply is out; the node boots again a second later, from what was on its disk',
  'crash of discovery':
    'discovery is killed while the call is under way; it is back 2 seconds later, with an empty registry',
  'lost request': 'the connection breaks before the node has the request: nothing is done',
  'lost reply':
    'the node does it, and the reply does not arrive: the connection breaks, or nothing is heard until the deadline',
  duplicate: 'the node gets the request twice and handles it twice; the second reply counts',
  hang: 'the node does nothing and does not answer until the deadline',
  pause: 'an operator pauses the provisioner while the call is under way, and resumes it 90 seconds later',
  'reboot of the node':
    'the node answers, and its machine is rebooted in order before the next step; it is back a second after it went down',
};

/** What a fault is at the two steps that call no node. Where nothing is said: the same, while the step goes on. */
export const localStepMeanings: Readonly<
  Record<'HELPER' | 'CREDENTIALS', Readonly<Partial<Record<FaultName, string>>>>
> = {
  HELPER: {
    'lost request': 'the helper exits with code 1 and has read nothing',
    'lost reply': 'the helper exits with code 0 and prints nothing',
    duplicate: 'the helper prints its object twice',
    hang: 'the helper does not end: it is killed after `helper_timeout`',
  },
  CREDENTIALS: {
    'lost request': 'the signing files cannot be read; the next look at them is in order',
    'lost reply': 'the files are in order, and signing fails',
    duplicate:
      'a copy of an earlier request reaches the node late and has it make another key: what was signed is for the key before. The run starts over, and it is signed anew',
    hang: 'the disk with the signing files does not answer for two minutes',
  },
};

const confirmed = { end: 'CONFIRMED', commits: 1 } as const;

/** The run that meets the fault goes on and provisions the node. */
const unaffected: Cell = { ...confirmed, first: 'PROVISIONED', runs: 1 };

/** It ends so, and the next one provisions the node. */
function retried(first: FirstOutcome): Cell {
  return { ...confirmed, first, runs: 2 };
}

const shutDown: Cell = { first: 'SHUT_DOWN', end: 'SHUT_DOWN', runs: 1, commits: 0 };

/** Of a step before the point of no return whose call is tried again. */
const beforeCommit: Readonly<Record<FaultName, Cell>> = {
  'crash of the provisioner': retried('LOST'),
  'crash of the node': retried('SUPERSEDED'),
  'crash of discovery': unaffected,
  'lost request': unaffected,
  'lost reply': unaffected,
  duplicate: unaffected,
  hang: unaffected,
  pause: retried('CANCELLED'),
  'reboot of the node': retried('SUPERSEDED'),
};

/** The table. A cell that is missing does not compile. */
export const table: Readonly<Record<FaultStep, Readonly<Record<FaultName, Cell>>>> = {
  IDENTIFY: {
    ...beforeCommit,
    'crash of the node': retried('FAILED UNREACHABLE'),
    'lost request': retried('FAILED UNREACHABLE'),
    'lost reply': retried('FAILED UNREACHABLE'),
    hang: retried('FAILED UNREACHABLE'),
  },
  GET_JWT: beforeCommit,
  GENERATE_KEY: beforeCommit,
  GET_INVENTORY: beforeCommit,
  GENERATE_CSR: {
    ...beforeCommit,
    'crash of the node': retried('FAILED RPC_FAILED'),
    'lost request': retried('FAILED RPC_FAILED'),
    'lost reply': retried('FAILED RPC_FAILED'),
    hang: retried('FAILED RPC_FAILED'),
  },
  HELPER: {
    ...beforeCommit,
    'lost request': retried('FAILED HELPER_EXIT'),
    'lost reply': retried('FAILED HELPER_EMPTY'),
    duplicate: retried('FAILED HELPER_INVALID'),
    hang: retried('FAILED HELPER_TIMEOUT'),
  },
  CREDENTIALS: {
    ...beforeCommit,
    'lost reply': retried('FAILED SIGNING_FAILED'),
  },
  UPDATE_RELEASE: {
    'crash of the provisioner': retried('LOST'),
    'crash of the node': retried('UPGRADED'),
    'crash of discovery': retried('UPGRADED'),
    'lost request': retried('UPGRADED'),
    'lost reply': retried('UPGRADED'),
    duplicate: retried('UPGRADED'),
    hang: retried('UPGRADED'),
    pause: retried('UPGRADED'),
    'reboot of the node': retried('UPGRADED'),
  },
  CONFIGURE: {
    ...beforeCommit,
    // The run after it makes the node another key, which withdraws what was committed for the one before.
    'crash of the provisioner': { ...retried('LOST'), commits: 2 },
    // What was committed is what the node boots with.
    'crash of the node': { ...confirmed, first: 'SUPERSEDED', runs: 1 },
    pause: unaffected,
    'reboot of the node': { ...confirmed, first: 'SUPERSEDED', runs: 1 },
  },
  RESTART: {
    ...beforeCommit,
    'crash of the provisioner': { ...confirmed, first: 'LOST', runs: 1 },
    'crash of the node': unaffected,
    pause: unaffected,
    'reboot of the node': unaffected,
  },
  SHUTDOWN: {
    'crash of the provisioner': { ...shutDown, first: 'LOST' },
    'crash of the node': { ...shutDown, first: 'SUPERSEDED', runs: 2 },
    'crash of discovery': shutDown,
    'lost request': shutDown,
    'lost reply': shutDown,
    duplicate: shutDown,
    hang: shutDown,
    pause: shutDown,
    'reboot of the node': { ...shutDown, runs: 2 },
  },
};

/** A cell in a few words: what is not said is one run, and one commit where the node is configured. */
export function cellText({ first, end, runs, commits }: Cell): string {
  const usualCommits = end === 'CONFIRMED' ? 1 : 0;
  return [
    first === 'LOST' ? 'lost' : first,
    ...(runs === 1 ? [] : [`${runs} runs`]),
    ...(commits === usualCommits ? [] : [`${commits} commits`]),
  ].join(', ');
}

/** The name of the test of a cell. */
export function cellName(step: FaultStep, fault: FaultName): string {
  return `${step} × ${fault}`;
}
