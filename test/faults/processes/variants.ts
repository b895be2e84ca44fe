// The variants of each fault that are tested with real processes, and the cells in which they differ from the matrix.

import type { NodeRoute } from '../../support/e2e/init-stack.ts';
import {
  type Cell,
  cellText,
  type FaultName,
  type FaultStep,
  type FirstOutcome,
  steps,
  table,
} from '../table.ts';

/** The action that the test takes once every run is blocked at its step. */
export type Disruption =
  | 'KILL_PROVISIONER'
  | 'KILL_DISCOVERY'
  | 'KILL_NODES'
  /** The nodes restart only after all runs have ended. */
  | 'KILL_NODES_FOR_LONG'
  /** Stops the mock node process with SIGTERM and restarts it. */
  | 'REBOOT_NODES'
  | 'PAUSE';

/** A node's expected result with real processes. */
export interface ProcessCell extends Cell {
  /** An alternative first outcome, if two processes race. */
  readonly orFirst?: FirstOutcome;
}

/** `FAULT` means that the helper or the signing file itself fails. */
export type LocalFault = Disruption | 'FAULT';

export interface Variant {
  readonly fault: FaultName;
  /** Distinguishes the variants of a fault. Empty for the default variant. */
  readonly name: string;
  /** The effect to inject into the call, in the mock node's `--fault` syntax. */
  readonly call: string;
  /** Applied while the calls are in progress. */
  readonly disruption?: Disruption;
  /** The fault for HELPER and CREDENTIALS. If unset, the variant skips those steps and GENERATE_CSR. */
  readonly local?: LocalFault;
  /** The nodes' route for the steps that call them. Default: call-home. */
  readonly route?: NodeRoute;
  /** The cells that differ from the matrix. */
  readonly overrides?: Readonly<Partial<Record<FaultStep, ProcessCell>>>;
}

/** How long a delayed call stays in progress. */
export const delayMs = 10_000;

export const delay = `delay:${delayMs}ms`;

const confirmed = { end: 'CONFIRMED', commits: 1 } as const;

/** A race between the retry, which reaches a new boot, and that boot's report of its configuration. */
const bootsConfigured: ProcessCell = { ...confirmed, first: 'SUPERSEDED', orFirst: 'PROVISIONED', runs: 1 };

/** In the order of the matrix's columns. */
export const variants: readonly Variant[] = [
  {
    fault: 'provisioner crash',
    name: '',
    call: 'hang-after',
    disruption: 'KILL_PROVISIONER',
    local: 'KILL_PROVISIONER',
  },
  {
    fault: 'provisioner crash',
    name: 'before the node handles the call',
    call: 'hang',
    disruption: 'KILL_PROVISIONER',
    overrides: {
      // The upgrade needs another run.
      UPDATE_RELEASE: { ...confirmed, first: 'LOST', runs: 3 },
      // The lost run committed nothing.
      CONFIGURE: { ...confirmed, first: 'LOST', runs: 2 },
      // The node did not restart with the first commit, so the next run generates a new key and commits again.
      RESTART: { ...confirmed, first: 'LOST', runs: 2, commits: 2 },
      SHUTDOWN: { first: 'LOST', end: 'SHUT_DOWN', runs: 2, commits: 0 },
    },
  },
  {
    fault: 'node crash',
    name: '',
    call: 'crash-after',
    local: 'KILL_NODES',
    overrides: { CONFIGURE: bootsConfigured },
  },
  {
    fault: 'node crash',
    name: 'before it handles the call',
    call: 'crash-before',
    overrides: {
      // The node reboots with the old release, so a second upgrade is needed.
      UPDATE_RELEASE: { ...confirmed, first: 'UPGRADED', runs: 3 },
      CONFIGURE: { ...confirmed, first: 'SUPERSEDED', runs: 2 },
    },
  },
  {
    fault: 'node crash',
    name: 'down for longer than all retries',
    // Each attempt would wait ten seconds for a node that calls home.
    route: 'dialled',
    call: 'hang-after',
    disruption: 'KILL_NODES_FOR_LONG',
    overrides: {
      GET_JWT: { ...confirmed, first: 'FAILED RPC_FAILED', runs: 2 },
      GENERATE_KEY: { ...confirmed, first: 'FAILED RPC_FAILED', runs: 2 },
      GET_INVENTORY: { ...confirmed, first: 'FAILED RPC_FAILED', runs: 2 },
      PREPARE_CERTIFICATES: { ...confirmed, first: 'FAILED RPC_FAILED', runs: 2 },
      // The node boots with the committed configuration after its run has failed.
      CONFIGURE: { ...confirmed, first: 'FAILED RPC_FAILED', runs: 1 },
      // The provisioner cannot distinguish the crash from a shutdown.
      SHUTDOWN: { first: 'SHUT_DOWN', end: 'SHUT_DOWN', runs: 2, commits: 0 },
    },
  },
  {
    fault: 'discovery crash',
    name: '',
    // For a node that calls home, a call in progress is lost. The variants "discovery is killed" test that.
    route: 'dialled',
    call: delay,
    disruption: 'KILL_DISCOVERY',
    local: 'KILL_DISCOVERY',
  },
  { fault: 'lost request', name: '', call: 'drop-request', local: 'FAULT' },
  { fault: 'lost request', name: 'discovery is killed', call: 'hang', disruption: 'KILL_DISCOVERY' },
  { fault: 'lost reply', name: '', call: 'drop-reply', local: 'FAULT' },
  { fault: 'lost reply', name: 'from a dialled node', call: 'drop-reply', route: 'dialled' },
  { fault: 'lost reply', name: 'the call times out', call: 'hang-after' },
  { fault: 'lost reply', name: 'discovery is killed', call: 'hang-after', disruption: 'KILL_DISCOVERY' },
  { fault: 'duplicate', name: '', call: 'duplicate', local: 'FAULT' },
  { fault: 'hang', name: '', call: 'hang', local: 'FAULT' },
  { fault: 'pause', name: '', call: delay, disruption: 'PAUSE', local: 'PAUSE' },
  {
    fault: 'node reboot',
    name: '',
    call: 'reboot',
    local: 'REBOOT_NODES',
    overrides: { CONFIGURE: bootsConfigured },
  },
];

/** Returns the sighting interval. It is long if nodes go down, so that they are not sighted before they are back. */
export function intervalFor({ fault }: Variant): string {
  return fault === 'node crash' || fault === 'node reboot' ? '6h' : '3s';
}

/** Returns the steps that the variant applies to. */
export function stepsOf({ local }: Variant): readonly FaultStep[] {
  // The built-in signer cannot be held or made to fail, so its step runs only in the simulation.
  const skipped = [
    'ISSUE_CERTIFICATES',
    ...(local === undefined ? ['GENERATE_CSR', 'HELPER', 'CREDENTIALS'] : []),
  ];
  return steps.filter((step) => !skipped.includes(step));
}

/** Returns the expected result of the variant at the step. */
export function cellOf(variant: Variant, step: FaultStep): ProcessCell {
  return variant.overrides?.[step] ?? table[step][variant.fault];
}

/** Formats a cell for test titles and the manual. */
export function processCellText({ orFirst, ...cell }: ProcessCell): string {
  const [first = '', ...others] = cellText(cell).split(', ');
  return [orFirst === undefined ? first : `${first} or ${orFirst}`, ...others].join(', ');
}
