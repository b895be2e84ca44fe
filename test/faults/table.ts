// The failure matrix: the expected result of each fault at each step of a run. matrix/ tests every cell.
// README.md in this folder describes the faults.

import type { OutcomeKind } from '../../services/provisioner/model/outcome.ts';

/** The steps of a run, in order. SHUTDOWN replaces the final steps if the helper requests it. */
export const steps = [
  'IDENTIFY',
  'GET_JWT',
  'GENERATE_KEY',
  'GET_INVENTORY',
  'GENERATE_CSR',
  'HELPER',
  'CREDENTIALS',
  'UPDATE_RELEASE',
  'PREPARE_CERTIFICATES',
  'ISSUE_CERTIFICATES',
  'CONFIGURE',
  'RESTART',
  'SHUTDOWN',
] as const;

export type FaultStep = (typeof steps)[number];

/** The faults that are injected at each step. */
export const faults = [
  'provisioner crash',
  'node crash',
  'discovery crash',
  'lost request',
  'lost reply',
  'duplicate',
  'hang',
  'pause',
  'node reboot',
] as const;

export type FaultName = (typeof faults)[number];

/** `LOST` means that the provisioner crashed before the run had an outcome. Failures include their reason. */
export type FirstOutcome = 'LOST' | Exclude<OutcomeKind, 'FAILED' | 'UPGRADE_FAILED'> | `FAILED ${string}`;

/** The result for a node whose first run has the fault at the step. */
export interface Cell {
  /** The outcome of the first run. */
  readonly first: FirstOutcome;
  /** The node's final state. */
  readonly end: 'CONFIRMED' | 'SHUT_DOWN';
  /** The total number of runs. */
  readonly runs: number;
  /** The number of committed configurations. */
  readonly commits: number;
}

/** Describes the faults that mean something different at the steps that do not call the node. */
export const localStepMeanings: Readonly<
  Record<'HELPER' | 'CREDENTIALS' | 'ISSUE_CERTIFICATES', Readonly<Partial<Record<FaultName, string>>>>
> = {
  HELPER: {
    'lost request': 'the helper exits with code 1 without reading its input',
    'lost reply': 'the helper exits with code 0 and prints nothing',
    duplicate: 'the helper prints its reply twice',
    hang: 'the helper does not exit, and is killed after `helper_timeout`',
  },
  CREDENTIALS: {
    'lost request': 'one read of the signing files fails, and the next succeeds',
    'lost reply': 'the signing files are readable, but signing fails',
    duplicate:
      'a late duplicate of the key request makes the node replace the key that the token was signed for. The run starts over and signs a new token',
    hang: 'reading the signing files blocks for two minutes',
  },
  ISSUE_CERTIFICATES: {
    'lost request': 'the signer is unreachable',
    'lost reply': 'the signer signs, but its reply is lost',
    duplicate: 'the signer signs twice, and the provisioner receives the second certificate',
    hang: 'the signer does not reply, and the request times out',
  },
};

const confirmed = { end: 'CONFIRMED', commits: 1 } as const;

/** The first run provisions the node despite the fault. */
const unaffected: Cell = { ...confirmed, first: 'PROVISIONED', runs: 1 };

/** The first run ends with `first`, and the second provisions the node. */
function retried(first: FirstOutcome): Cell {
  return { ...confirmed, first, runs: 2 };
}

const shutDown: Cell = { first: 'SHUT_DOWN', end: 'SHUT_DOWN', runs: 1, commits: 0 };

/** The results for a step before the point of no return whose call is retried. */
const beforeCommit: Readonly<Record<FaultName, Cell>> = {
  'provisioner crash': retried('LOST'),
  'node crash': retried('SUPERSEDED'),
  'discovery crash': unaffected,
  'lost request': unaffected,
  'lost reply': unaffected,
  duplicate: unaffected,
  hang: unaffected,
  pause: retried('CANCELLED'),
  'node reboot': retried('SUPERSEDED'),
};

/** The type requires a cell for every step and fault. */
export const table: Readonly<Record<FaultStep, Readonly<Record<FaultName, Cell>>>> = {
  IDENTIFY: {
    ...beforeCommit,
    'node crash': retried('FAILED UNREACHABLE'),
    'lost request': retried('FAILED UNREACHABLE'),
    'lost reply': retried('FAILED UNREACHABLE'),
    hang: retried('FAILED UNREACHABLE'),
  },
  GET_JWT: beforeCommit,
  GENERATE_KEY: beforeCommit,
  GET_INVENTORY: beforeCommit,
  GENERATE_CSR: {
    ...beforeCommit,
    'node crash': retried('FAILED RPC_FAILED'),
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
    'provisioner crash': retried('LOST'),
    'node crash': retried('UPGRADED'),
    'discovery crash': retried('UPGRADED'),
    'lost request': retried('UPGRADED'),
    'lost reply': retried('UPGRADED'),
    duplicate: retried('UPGRADED'),
    hang: retried('UPGRADED'),
    pause: retried('UPGRADED'),
    'node reboot': retried('UPGRADED'),
  },
  PREPARE_CERTIFICATES: beforeCommit,
  ISSUE_CERTIFICATES: {
    ...beforeCommit,
    'lost request': retried('DEFERRED'),
    'lost reply': retried('DEFERRED'),
    hang: retried('DEFERRED'),
  },
  CONFIGURE: {
    ...beforeCommit,
    // The next run generates a new key, which withdraws the first commit.
    'provisioner crash': { ...retried('LOST'), commits: 2 },
    // The node boots with the committed configuration.
    'node crash': { ...confirmed, first: 'SUPERSEDED', runs: 1 },
    pause: unaffected,
    'node reboot': { ...confirmed, first: 'SUPERSEDED', runs: 1 },
  },
  RESTART: {
    ...beforeCommit,
    'provisioner crash': { ...confirmed, first: 'LOST', runs: 1 },
    'node crash': unaffected,
    pause: unaffected,
    'node reboot': unaffected,
  },
  SHUTDOWN: {
    'provisioner crash': { ...shutDown, first: 'LOST' },
    'node crash': { ...shutDown, first: 'SUPERSEDED', runs: 2 },
    'discovery crash': shutDown,
    'lost request': shutDown,
    'lost reply': shutDown,
    duplicate: shutDown,
    hang: shutDown,
    pause: shutDown,
    'node reboot': { ...shutDown, runs: 2 },
  },
};

/** The provisioner's writes to the keyed store in a first enrolment, in order. */
export const storeWrites = [
  'opening the empty store',
  "spending the token's use",
  'storing the binding',
  'making the binding permanent',
] as const;

export const storeFaults = [
  'provisioner crash before',
  'provisioner crash after',
  'error before',
  'error after',
  'node crash',
  'discovery crash',
] as const;

export type StoreWrite = (typeof storeWrites)[number];
export type StoreFault = (typeof storeFaults)[number];

/** The result is the same at each of {@link storeWrites}. */
export const storeTable: Readonly<Record<StoreFault, Cell>> = {
  'provisioner crash before': retried('LOST'),
  'provisioner crash after': retried('LOST'),
  'error before': retried('DEFERRED'),
  'error after': retried('DEFERRED'),
  'node crash': retried('SUPERSEDED'),
  'discovery crash': unaffected,
};

/** The node's writes of node-key.json in a first enrolment, in order. */
export const keyWrites = ['creating the key', 'recording the site', 'recording the binding'] as const;

export const keyFaults = ['node crash', 'full disk'] as const;

export type KeyWrite = (typeof keyWrites)[number];
export type KeyFault = (typeof keyFaults)[number];

export const keyTable: Readonly<Record<KeyWrite, Readonly<Record<KeyFault, Cell>>>> = {
  'creating the key': { 'node crash': unaffected, 'full disk': unaffected },
  'recording the site': { 'node crash': retried('SUPERSEDED'), 'full disk': retried('FAILED RPC_FAILED') },
  'recording the binding': { 'node crash': retried('SUPERSEDED'), 'full disk': retried('FAILED RPC_FAILED') },
};

/** Formats a cell. Omits the usual counts: one run, and one commit for a confirmed node. */
export function cellText({ first, end, runs, commits }: Cell): string {
  const usualCommits = end === 'CONFIRMED' ? 1 : 0;
  return [
    first === 'LOST' ? 'lost' : first,
    ...(runs === 1 ? [] : [`${runs} runs`]),
    ...(commits === usualCommits ? [] : [`${commits} commits`]),
  ].join(', ');
}

/** Returns the name that starts the title of a cell's test. */
export function cellName(step: FaultStep, fault: FaultName): string {
  return `${step} × ${fault}`;
}

/** The steps that updates and renewals have. */
export const updateSteps = steps.filter((step) => step !== 'UPDATE_RELEASE' && step !== 'SHUTDOWN');

const paused = { pause: 'CANCELLED' } as const;

/** Why an operator's update fails, which leaves the node untouched. With any other fault, it is confirmed. */
export const updateFailures: Partial<Record<FaultStep, Partial<Record<FaultName, string>>>> = {
  IDENTIFY: paused,
  GET_JWT: paused,
  GENERATE_KEY: paused,
  GET_INVENTORY: paused,
  GENERATE_CSR: paused,
  HELPER: {
    ...paused,
    'lost request': 'HELPER_EXIT',
    'lost reply': 'HELPER_EMPTY',
    duplicate: 'HELPER_INVALID',
    hang: 'HELPER_TIMEOUT',
  },
  CREDENTIALS: { ...paused, 'lost reply': 'SIGNING_FAILED' },
  PREPARE_CERTIFICATES: paused,
  ISSUE_CERTIFICATES: paused,
};
