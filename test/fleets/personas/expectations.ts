// What is to be true of each machine when all has come to rest. What is missing may still come; what is wrong is wrong
// for ever.

import type { MisbehaviourKind } from '../../../services/mock-node/personas/misbehaviour.js';
import type { History, NodeHistory } from './history.js';
import { isClone, type Machine, mustBeConfirmed } from './machine.js';

/** What gives a liar away (docs/reference/mock-node.md), where tokens and keys are asked for, and no CSR. */
const expectedReasons: Readonly<Record<MisbehaviourKind, string>> = {
  'wrong-signature': 'KEY_PROOF_INVALID',
  'short-key': 'REPLY_INVALID',
  garbage: 'REPLY_INVALID',
  'wrong-digest': 'REPLY_INVALID',
  'wrong-identity': 'IDENTITY_MISMATCH',
  'foreign-token': 'TOKEN_INVALID',
  'foreign-request': 'REPLY_INVALID',
  'no-restart': 'CONFIRMATION_MISSED',
};

/** @returns a line for each machine of which something is not told yet, or not done; empty where all is */
export function pendingExpectations(machines: readonly Machine[], history: History): string[] {
  return machines.flatMap((machine) => {
    const missing = pendingFor(machine, history.of(machine.identity), machines);
    return missing === '' ? [] : [`${machine.name}: ${missing}`];
  });
}

function pendingFor(machine: Machine, logged: NodeHistory, machines: readonly Machine[]): string {
  const { disk, persona } = machine;
  switch (persona.name) {
    case 'healthy':
    case 'slow':
    case 'flapping':
    case 'ageing':
      if (!disk.confirmed) return `is not up with its configuration: ${disk.status}, ${disk.stage}`;
      return logged.confirmations.has(disk.runId) ? '' : `run ${disk.runId} is not confirmed`;
    case 'dead':
      return logged.reasons.has('UNREACHABLE') ? '' : 'was never UNREACHABLE';
    case 'looping':
      return logged.loops > 0 ? '' : 'is no PROVISION_LOOP';
    case 'lying': {
      const reason = expectedReasons[persona.misbehaviour?.kind ?? 'garbage'];
      return logged.reasons.has(reason) ? '' : `lies (${persona.kind}), and nobody has said ${reason}`;
    }
    case 'cloned': {
      const pair = machines.filter(({ identity }) => identity === machine.identity);
      if (!pair.some(({ disk: { confirmed } }) => confirmed)) return 'neither it nor its clone is up';
      const addresses = new Set(pair.map(({ address }) => address));
      const isNamed = logged.conflicts.some(
        ({ address, newcomerAddress }) => addresses.has(address) && addresses.has(newcomerAddress),
      );
      return isNamed ? '' : 'no NODE_CONFLICT has named both addresses';
    }
  }
}

/** @returns a line for each thing that must not be, of one machine or one run */
export function violationsOf(machines: readonly Machine[], history: History): string[] {
  return [
    ...machines.flatMap((machine) =>
      machineViolations(machine, history.of(machine.identity)).map((what) => `${machine.name}: ${what}`),
    ),
    ...[...history.identities].flatMap((identity) =>
      runViolations(history.of(identity)).map((what) => `${identity}: ${what}`),
    ),
  ];
}

function machineViolations(machine: Machine, logged: NodeHistory): string[] {
  const { disk, persona } = machine;
  const violations: string[] = [];
  if (mustBeConfirmed(machine)) {
    violations.push(...disk.problems);
    const confirmed = [...logged.confirmations.keys()];
    if (confirmed.some((runId) => runId !== disk.runId)) {
      violations.push(`confirmed for ${confirmed}, and came up with ${disk.runId}`);
    }
  } else if (!isClone(machine) && logged.confirmations.size > 0) {
    violations.push(`is ${persona.name}, and was confirmed`);
  } else if (!isClone(machine) && disk.confirmed) {
    violations.push(`is ${persona.name}, and came up configured`);
  }
  if (persona.name === 'dead') {
    if (disk.configurations > 0) violations.push('is dead, and was configured');
    const others = [...logged.reasons.keys()].filter((reason) => reason !== 'UNREACHABLE');
    if (others.length > 0) violations.push(`is dead, and its runs end with ${others}`);
  }
  if (persona.name !== 'looping' && persona.name !== 'lying' && logged.loops > 0)
    violations.push('is told as looping');
  if (persona.name !== 'cloned' && logged.conflicts.length > 0) {
    violations.push(`a conflict names it: ${JSON.stringify(logged.conflicts[0])}`);
  }
  return violations;
}

/** No run is confirmed twice in one life of the provisioner, and no two runs of one node go on at once. */
function runViolations({ confirmations, runs }: NodeHistory): string[] {
  const violations: string[] = [];
  for (const [runId, instances] of confirmations) {
    if (new Set(instances).size < instances.length)
      violations.push(`run ${runId} was confirmed twice in one life`);
  }
  const ordered = [...runs].sort((one, other) => one.startedAt - other.startedAt);
  for (const [at, { runId, startedAt }] of ordered.entries()) {
    const before = ordered[at - 1];
    if (before !== undefined && before.endedAt > startedAt) {
      violations.push(`run ${runId} began while ${before.runId} went on`);
    }
  }
  return violations;
}
