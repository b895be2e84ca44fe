// Finds and describes the nodes that a change of a secret affects.

import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import type { Connection } from '../../connection/connect.ts';
import { type ConnectionOptions, commandsFor } from '../../connection/options.ts';
import { fetchPlan, planApiOf } from '../../connection/plan.ts';
import { filterOf } from '../../options/node-filter.ts';
import { withNodeProgress } from '../../presentation/text/progress.ts';
import type { Terminal } from '../../terminal.ts';

export interface SecretChange {
  readonly name: string;
  readonly node: string | undefined;
  /** The profiles of the current revision that list the secret. */
  readonly profiles: readonly string[];
}

export interface Effect {
  /** The configured nodes that use the secret, and that an update would change. */
  readonly outdated: readonly string[];
  /** Those that cannot be updated now, because they are frozen, lack a secret or would fail. */
  readonly blocked: readonly string[];
}

const maxNames = 10;
const updatableResults: readonly PlanResult[] = [PlanResult.CHANGED, PlanResult.UNKNOWN];

/** Warns and returns undefined if the plan fails, because the change has been made all the same. */
export async function findEffect(
  connection: Connection<unknown>,
  change: SecretChange,
  terminal: Terminal,
): Promise<Effect | undefined> {
  if (change.profiles.length === 0) return { outdated: [], blocked: [] };
  const filter = filterOf({}, change.node === undefined ? [] : [change.node]);
  try {
    const plan = await withNodeProgress(terminal, 'Planning', (report) =>
      fetchPlan(planApiOf(connection), filter, { reuseAssessments: true }, report),
    );
    const affected = plan.nodes.filter((node) => isAffected(node, change));
    const isUpdatable = ({ result }: NodePlan) => updatableResults.includes(result);
    return {
      outdated: affected.filter(isUpdatable).map(({ identity }) => identity),
      blocked: affected.filter((node) => !isUpdatable(node)).map(({ identity }) => identity),
    };
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    terminal.err(`warning: the change is made, but its effect on the nodes is unknown: ${error.message}\n`);
    return undefined;
  }
}

function isAffected(
  { result, secrets, previousProfile }: NodePlan,
  { name, profiles }: SecretChange,
): boolean {
  if (result === PlanResult.UNCHANGED) return false;
  // A frozen or refused node has left the profile, but keeps its files.
  const keepsFiles = !updatableResults.includes(result) && profiles.includes(previousProfile ?? '');
  return keepsFiles || secrets.includes(name);
}

/** Returns the command that updates only the nodes that use the secret. */
export function updateCommand({ name, node }: SecretChange, options: ConnectionOptions): string {
  const selection = node === undefined ? ['--secret', name] : [node];
  return printable(commandsFor(options)('update', ...selection));
}

/** Returns the lines, with their line breaks, that follow `secret set`. */
export function settingLines(change: SecretChange, effect: Effect | undefined, command: string): string[] {
  if (change.profiles.length === 0)
    return [`No profile lists it yet. Add "secrets: [${change.name}]" to one, and run "slipway apply".\n`];
  if (effect === undefined) return [`To update the nodes that use it, run:\n  ${command}\n`];
  const { outdated, blocked } = effect;
  const lines = outdatedLines(outdated, command);
  if (blocked.length > 0)
    lines.push(`${namesOf(blocked)} cannot be updated now; "slipway plan" shows why.\n`);
  if (lines.length > 0) return lines;
  const newMachines = change.node === undefined ? ' New machines receive it at once.' : '';
  return [`No configured node needs an update.${newMachines}\n`];
}

/** Returns the lines that follow `secret delete`. A file in secrets_dir may have taken the secret's place. */
export function deletionLines(effect: Effect | undefined, command: string): string[] {
  const { outdated = [], blocked = [] } = effect ?? {};
  const lines = outdatedLines(outdated, command);
  if (blocked.length > 0)
    lines.push(
      `The value stays in the files of ${namesOf(blocked)}.\n`,
      'Updates skip a node until you set the secret again, or its profile stops using it.\n',
    );
  return lines;
}

function outdatedLines(outdated: readonly string[], command: string): string[] {
  if (outdated.length === 0) return [];
  const them = outdated.length === 1 ? 'it' : 'them';
  return [`Outdated: ${namesOf(outdated)}. To update only ${them}, run:\n  ${command}\n`];
}

/** Returns, for example, `2 nodes (db-1, db-2)`. */
function namesOf(identities: readonly string[]): string {
  const more = identities.length > maxNames ? ` and ${identities.length - maxNames} more` : '';
  return `${count(identities.length, 'node')} (${printable(identities.slice(0, maxNames).join(', '))}${more})`;
}
