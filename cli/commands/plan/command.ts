// The `slipway plan` command.

import type { Command } from 'commander';
import { PlanNodesResponse } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { ProvisionerServiceService } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { joinWords } from '../../../shared/process/shell-words.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import { withFleet } from '../../connection/connect.ts';
import { takeoverWaitMs } from '../../connection/current-records.ts';
import { extra, extraTimeoutMs } from '../../connection/extra.ts';
import { checkFilter, suggestName } from '../../connection/names.ts';
import { addConnectionOptions, type ConnectionOptions, connectionWords } from '../../connection/options.ts';
import { failedElsewhere, fetchPlan, type Plan, planApiOf } from '../../connection/plan.ts';
import {
  addFilterOptions,
  type FilterOptions,
  filterOf,
  filterWords,
  hasFilter,
} from '../../options/node-filter.ts';
import { printJson } from '../../presentation/json/print.ts';
import { planLines } from '../../presentation/plan/lines.ts';
import { listed } from '../../presentation/status/extras.ts';
import { withNodeProgress } from '../../presentation/text/progress.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { hasLocalEdits, isInCheckout } from './local-edits.ts';

interface Options extends ConnectionOptions, FilterOptions {
  readonly full?: true;
  readonly allowRemoval?: true;
  readonly json?: true;
}

export function definePlan(command: Command, terminal: Terminal): void {
  addFilterOptions(command)
    .option('--allow-removal', 'plan to pass the nodes that have lost their profile to the helper')
    .option('--full', 'list every group, node and path')
    .option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner', '1m').action(
    (identity: string | undefined, options: Options) => showPlan(identity, options, terminal),
  );
}

async function showPlan(identity: string | undefined, options: Options, terminal: Terminal): Promise<void> {
  await withFleet({ ...options, recordsWaitMs: takeoverWaitMs }, terminal, async (connection) => {
    const api = planApiOf(connection);
    const filter = filterOf(options, identity === undefined ? [] : [identity]);
    for (const warning of await checkFilter(api, filter)) terminal.err(`warning: ${warning}\n`);
    const plan = await withNodeProgress(terminal, 'Planning', (report) =>
      fetchPlan(api, filter, { allowRemoval: options.allowRemoval }, report),
    );
    if (identity !== undefined && plan.nodes.length === 0) {
      const hint = (await suggestName(api, identity)) || `; "slipway why" shows a node's state`;
      throw new CommandError(`no confirmed node matches ${identity}${hint}`, {
        exitCode: exitCodes.notFound,
      });
    }
    if (plan.revisionChanged)
      terminal.err('warning: the profiles changed during the plan, so it mixes revisions; run it again\n');
    const isCheckout = isInCheckout();
    const status =
      options.json && !isCheckout
        ? undefined
        : listed(await extra(connection.call(ProvisionerServiceService.getStatus, {}, extraTimeoutMs)));
    const isPublishing = status?.profiles?.publication !== undefined;
    const isEdited = isPublishing && isCheckout && (await hasLocalEdits(status?.profiles?.revision ?? ''));
    if (options.json) {
      if (isEdited) terminal.err(`warning: ${localEditsNote(options)}\n`);
      return await printDocument(plan, terminal);
    }
    const flags = options.allowRemoval && plan.updatesEnabled ? ['--allow-removal'] : [];
    const isPartial = identity !== undefined || hasFilter(options);
    const layout = {
      full: options.full === true,
      selection: selectionOf(identity, options).concat(flags),
      failedElsewhere: await failedElsewhere(api, plan, isPartial),
      isPaused: status?.pause?.paused,
      isPublishing,
    };
    terminal.out(`${planLines(plan, layout, viewOf(terminal)).join('\n')}\n`);
    if (isEdited) terminal.out(`\n${sentence(capitalise(localEditsNote(options)))}\n`);
  });
}

function localEditsNote(options: Options): string {
  const command = joinWords(['slipway', 'apply', '--dry-run', ...connectionWords(options)]);
  return `the plan leaves out the edited files in this directory, which differ from the current revision.\n"${printable(command)}" shows them`;
}

function printDocument(plan: Plan, terminal: Terminal): Promise<void> {
  if (plan.profilesProblem !== '')
    terminal.err(
      `warning: the profiles are invalid, so the plan uses the previous ones: ${printable(plan.profilesProblem)}\n`,
    );
  return printJson('slipway.provisioner.v1.PlanNodesResponse', PlanNodesResponse, plan, terminal);
}

/** Returns the arguments that select the same site and nodes in another command. */
function selectionOf(identity: string | undefined, options: Options): string[] {
  const filters = filterWords(options);
  return [
    ...(identity === undefined && filters.length === 0 ? ['--all'] : filters.concat(identity ?? [])),
    ...connectionWords(options),
  ];
}
