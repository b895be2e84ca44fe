// Keeps `apply` and `update` from reporting success for a node whose service needs attention.

import type { NodePlan } from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError } from '../command-error.ts';
import { examples } from '../presentation/describe/attention.ts';
import { type Terminal, warnOnce } from '../terminal.ts';
import { warnAbout } from './update-warnings.ts';

const codes = ['ROLLBACK_FAILED', 'SERVICE_NOT_STOPPED', 'SERVICE_UNVERIFIED'];

export const forceWarning = '--force clears the findings about services, but repairs nothing';

/** @param plans those of the nodes that the command updates */
export function warnAboutServices(plans: readonly NodePlan[], force: boolean, terminal: Terminal): void {
  const names = withFinding(plans);
  const text = force
    ? `${forceWarning}; first check`
    : 'a service already needs attention; see slipway why for';
  warnAbout(text, names, terminal);
}

/**
 * Returns the nodes with a finding about a service that the command does not update.
 *
 * @param plans those of the nodes in the command's scope
 */
export function failingLeftOut(plans: readonly NodePlan[], updated: readonly string[]): string[] {
  const updatedNames = new Set(updated);
  return withFinding(plans).filter((name) => !updatedNames.has(name));
}

/**
 * A node that is left out gets no result, so a retry or an undo would otherwise succeed without having repaired anything.
 *
 * @param names the result of {@link failingLeftOut}
 * @throws CommandError if there is such a node
 */
export function checkLeftOutNodes(
  names: readonly string[],
  { dryRun, detach }: { readonly dryRun?: true; readonly detach?: true },
  terminal: Terminal,
): void {
  if (names.length === 0) return;
  const problem = `no update is sent to ${printable(examples(names, names.length))}, where a service still needs attention`;
  const advice = `To see the next step, run: slipway why ${printable(names[0] ?? '')}`;
  if (dryRun || detach) warnOnce(terminal, problem);
  else throw new CommandError(`${problem}\n${advice}`);
}

function withFinding(plans: readonly NodePlan[]): string[] {
  return plans.flatMap(({ identity, findings }) =>
    findings.some(({ code }) => codes.includes(code)) ? identity : [],
  );
}
