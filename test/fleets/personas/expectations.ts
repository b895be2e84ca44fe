// The expected final state of each persona. A pending expectation may still be met, but a violation is permanent.

import type { MisbehaviourKind } from '../../../services/mock-node/personas/misbehaviour.ts';
import type { History, NodeHistory } from './history.ts';
import { isClone, type Machine, mustBeConfirmed } from './machine.ts';

/** The failure reason for each misbehaviour, with tokens and keys but no CSR. See docs/reference/mock-node.md. */
const expectedReasons: Readonly<Record<MisbehaviourKind, string>> = {
  'wrong-signature': 'KEY_PROOF_INVALID',
  'short-key': 'REPLY_INVALID',
  garbage: 'REPLY_INVALID',
  'wrong-digest': 'REPLY_INVALID',
  // The node key has not signed the false name, so the reply is rejected before the names are compared.
  'wrong-identity': 'REPLY_INVALID',
  'foreign-token': 'TOKEN_INVALID',
  'foreign-request': 'REPLY_INVALID',
  'no-restart': 'CONFIRMATION_MISSED',
};

/** Returns a line for each machine that has not reached its expected state yet. */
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
      if (!disk.confirmed) return `has not started with its configuration: ${disk.status}, ${disk.stage}`;
      return logged.confirmations.has(disk.runId) ? '' : `run ${disk.runId} is not confirmed`;
    case 'dead':
      return logged.reasons.has('UNREACHABLE') ? '' : 'was never UNREACHABLE';
    case 'looping':
      return logged.loops > 0 ? '' : 'has no PROVISION_LOOP event';
    case 'lying': {
      const reason = expectedReasons[persona.misbehaviour?.kind ?? 'garbage'];
      return logged.reasons.has(reason) ? '' : `misbehaves (${persona.kind}), but ${reason} was never logged`;
    }
    case 'cloned': {
      const pair = machines.filter(({ identity }) => identity === machine.identity);
      if (!pair.some(({ disk: { confirmed } }) => confirmed)) return 'neither it nor its clone is confirmed';
      return logged.isKeyRefused ? '' : 'neither it nor its clone is listed as refused';
    }
  }
}

/** Returns a line for each violation by a machine or a run. */
export function violationsOf(machines: readonly Machine[], history: History): string[] {
  return [
    ...machines.flatMap((machine) =>
      machineViolations(machine, history.of(machine.identity)).map((what) => `${machine.name}: ${what}`),
    ),
    ...configuredClones(machines).map(({ name }) => `${name}: both it and its clone were configured`),
    ...[...history.identities].flatMap((identity) =>
      runViolations(history.of(identity)).map((what) => `${identity}: ${what}`),
    ),
  ];
}

/** A name is bound to one machine's key before its first configuration, so no fault may let the other one in. */
function configuredClones(machines: readonly Machine[]): Machine[] {
  const configured = machines.filter((machine) => isClone(machine) && machine.disk.configurations > 0);
  return configured.filter((one) =>
    configured.some((other) => other !== one && other.identity === one.identity),
  );
}

function machineViolations(machine: Machine, logged: NodeHistory): string[] {
  const { disk, persona } = machine;
  const violations: string[] = [];
  if (mustBeConfirmed(machine)) {
    violations.push(...disk.problems);
    const confirmed = [...logged.confirmations.keys()];
    if (confirmed.some((runId) => runId !== disk.runId)) {
      violations.push(`confirmed for ${confirmed}, but started with ${disk.runId}`);
    }
  } else if (!isClone(machine) && logged.confirmations.size > 0) {
    violations.push(`is ${persona.name}, but was confirmed`);
  } else if (!isClone(machine) && disk.confirmed) {
    violations.push(`is ${persona.name}, but started with a configuration`);
  }
  if (persona.name === 'dead') {
    if (disk.configurations > 0) violations.push('is dead, but was configured');
    const others = [...logged.reasons.keys()].filter((reason) => reason !== 'UNREACHABLE');
    if (others.length > 0) violations.push(`is dead, but its runs failed with ${others}`);
  }
  if (persona.name !== 'looping' && persona.name !== 'lying' && logged.loops > 0)
    violations.push('has an unexpected PROVISION_LOOP event');
  if (persona.name !== 'cloned' && logged.conflicts.length > 0) {
    violations.push(`has an unexpected conflict: ${JSON.stringify(logged.conflicts[0])}`);
  }
  return violations;
}

/** Checks that no provisioner instance confirms a run twice, and that a node's runs never overlap. */
function runViolations({ confirmations, runs }: NodeHistory): string[] {
  const violations: string[] = [];
  for (const [runId, instances] of confirmations) {
    if (new Set(instances).size < instances.length)
      violations.push(`run ${runId} was confirmed twice by one instance`);
  }
  const ordered = [...runs].sort((one, other) => one.startedAt - other.startedAt);
  for (const [at, { runId, startedAt }] of ordered.entries()) {
    const before = ordered[at - 1];
    if (before !== undefined && before.endedAt > startedAt) {
      violations.push(`run ${runId} started while ${before.runId} was active`);
    }
  }
  return violations;
}
