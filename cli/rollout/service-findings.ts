// Keeps `apply` and `update` from reporting success for a node whose service may not run with its files.

import { type NodePlan, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import { printable } from '../../shared/telemetry/printable.js';
import { CommandError } from '../command-error.js';
import { examples } from '../presentation/describe/attention.js';
import type { Terminal } from '../terminal.js';
import type { RolloutFlags } from './start.js';
import { warnAbout } from './update-warnings.js';

const codes = ['ROLLBACK_FAILED', 'SERVICE_NOT_STOPPED', 'SERVICE_UNVERIFIED'];

/** @param plans those of the nodes in the command's scope */
export function warnAboutServices(plans: readonly NodePlan[], force: boolean, terminal: Terminal): void {
  const text = force
    ? '--force clears the findings about services, but does not repair them; first check'
    : 'a service may not run with its files; see slipway why for';
  warnAbout(text, withFinding(plans), terminal);
}

/**
 * A node that needs no update gets no result, so a repeated command would otherwise succeed without having changed anything.
 *
 * @param plans those of the nodes in the command's scope
 * @throws CommandError if such a node has a finding about a service
 */
export function checkUnchangedNodes(
  plans: readonly NodePlan[],
  { force, dryRun, detach }: RolloutFlags,
): void {
  const names = withFinding(plans.filter(({ result }) => result === PlanResult.UNCHANGED));
  if (names.length === 0 || force || dryRun || detach) return;
  throw new CommandError(
    `${printable(examples(names, names.length))} needed no update, but a service there may not run with its files\nTo see the next step, run: slipway why ${printable(names[0] ?? '')}`,
  );
}

function withFinding(plans: readonly NodePlan[]): string[] {
  return plans.flatMap(({ identity, findings }) =>
    findings.some(({ code }) => codes.includes(code)) ? identity : [],
  );
}
