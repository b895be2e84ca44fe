// Renders the reference of commands from their definitions.

import { Command, Help, type Option } from 'commander';
import { type CommandGroup, commandTable, nameOf } from '../../cli/command-table.ts';
import { connectionOptions } from '../../cli/connection/options.ts';
import { exampleLines, examples } from '../../cli/help/examples.ts';
import { connectionHeading, defaultTimeoutOf, usualTimeout } from '../../cli/help/format.ts';
import { addFilterOptions } from '../../cli/options/node-filter.ts';
import { addRolloutOptions } from '../../cli/rollout/start.ts';
import { fullNameOf, leavesOf, loadCommand } from '../support/command-definitions.ts';
import { codeBlock, inlineMarkdown, notesMarkdown, paragraph } from './help-text.ts';
import { markdownTable, type Regions } from './markdown.ts';

/** A link to the text that explains a command. */
const guides: Readonly<Record<string, string>> = {
  init: '[Deploy](../guides/deploy.md)',
  apply: '[Apply a change](../guides/change-the-fleet.md#apply-a-change)',
  'user-data': '[Add machines](../guides/add-machines.md)',
  status: '[Operate](../guides/operate.md#see-the-fleet)',
  fleet: '[Operate](../guides/operate.md#see-the-fleet)',
  why: '[Findings](findings.md#findings)',
  ui: '[The dashboard](../guides/operate.md#the-dashboard)',
  plan: '[Plans](updates.md#plans)',
  'profiles check': '[Write profiles](../guides/write-profiles.md)',
  'secret set': '[Rotate a secret](../guides/change-the-fleet.md#rotate-a-secret)',
  'identity approve': '[Approve a machine](../guides/control-who-joins.md#approve-a-machine)',
  'identity retire':
    '[Replace, retire or forget a node](../guides/control-who-joins.md#replace-retire-or-forget-a-node)',
  'identity open': '[Open enrolment](../guides/control-who-joins.md#open-enrolment)',
  'operator add': '[Add an operator](../guides/manage-credentials.md#add-an-operator)',
  'operator revoke': '[Revoke an operator](../guides/manage-credentials.md#revoke-an-operator)',
  backup: '[Back up](../guides/back-up-and-restore.md#back-up)',
  restore: '[Restore](../guides/back-up-and-restore.md#restore)',
  update: '[Update nodes](../guides/change-the-fleet.md#update-nodes)',
  'rollout show': '[Rollouts](updates.md#rollouts)',
  pause: '[Pause provisioning](../guides/operate.md#pause-provisioning)',
  reprovision: '[Act on one node](../guides/change-the-fleet.md#act-on-one-node)',
  'kubernetes secrets': '[Deploy on Kubernetes](../guides/deploy-on-kubernetes.md)',
  'ca rotate': '[Replace a CA](../guides/manage-credentials.md#replace-a-ca)',
  'certs renew':
    "[Renew the site's credentials](../guides/manage-credentials.md#renew-the-sites-credentials)",
  'token provisioning': '[Limited tokens](../guides/control-who-joins.md#limited-tokens)',
  'token revoke': '[Revoke a token](../guides/manage-credentials.md#revoke-a-token)',
  discovery: '[Services](#services)',
  provisioner: '[Services](#services)',
  agent: "[Services](#services) and [the agent's commands](agent.md#commands)",
  'mock-node': '[Mock nodes](mock-node.md)',
  events: '[Event types](client.md#event-types)',
  'cluster forget': '[Run a cluster](../guides/run-a-cluster.md)',
  'cluster members': '[Run a cluster](../guides/run-a-cluster.md)',
  'webhooks list': '[Webhooks](../guides/integrate.md#webhooks)',
  'helper test': '[Use a helper](../guides/write-a-helper.md#test-it)',
};

const help = new Help();
const filters = addFilterOptions(new Command()).options;
const rollingFlags = addRolloutOptions(new Command()).options.slice(filters.length);

/** A link for each group of flags that the page shows only once, by the group's heading in the help. */
const sharedGroups = new Map([
  [filters[0]?.helpGroupHeading, '[node filters](#node-filters)'],
  [rollingFlags[0]?.helpGroupHeading, '[flags of rolling operations](#rolling-operations)'],
  [connectionHeading, '[connection flags](#connection)'],
]);

export async function commandRegions(): Promise<Regions> {
  const groups = await Promise.all(commandTable.map(loadGroup));
  return {
    index: groups.map(({ title, commands }) => indexTable(title, commands)).join('\n\n'),
    connection: flagTable(connectionOptions()),
    filters: flagTable(filters),
    rolling: flagTable(rollingFlags),
    commands: groups.flatMap(({ title, commands }) => [`## ${title}`, ...commands.map(section)]).join('\n\n'),
  };
}

async function loadGroup({
  heading,
  commands,
}: CommandGroup): Promise<{ title: string; commands: Command[] }> {
  const loaded = await Promise.all(commands.map(nameOf).map(loadCommand));
  return { title: heading.replace(/:$/, ''), commands: loaded.flatMap(leavesOf) };
}

function indexTable(title: string, commands: readonly Command[]): string {
  const rows = commands.map((command) => {
    const name = `slipway ${fullNameOf(command)}`;
    return [`\`${name}\``, `[${inlineMarkdown(command.description())}](#${name.replaceAll(' ', '-')})`];
  });
  return markdownTable([[title, 'Purpose'], ...rows]);
}

function section(command: Command): string {
  const name = fullNameOf(command);
  const guide = guides[name];
  const summary = `${inlineMarkdown(command.description())}.${guide === undefined ? '' : ` See ${guide}.`}`;
  const shown = examples[name];
  return [
    `### slipway ${name}`,
    paragraph(summary),
    `\`${help.commandUsage(command).trim()}\``,
    argumentTable(command),
    ...ownFlagTables(command),
    sharedFlagsLine(command),
    notesMarkdown(notesOf(command)),
    shown === undefined ? '' : codeBlock('sh', exampleLines(shown)),
  ]
    .filter((part) => part !== '')
    .join('\n\n');
}

function argumentTable(command: Command): string {
  const rows = help
    .visibleArguments(command)
    .map((argument) => [`\`${argument.name()}\``, meaning(help.argumentDescription(argument))]);
  return rows.length === 0 ? '' : markdownTable([['Argument', 'Meaning'], ...rows]);
}

/** Returns one table for each group of flags that is not shared. */
function ownFlagTables(command: Command): string[] {
  const own = command.options.filter(
    ({ hidden, helpGroupHeading }) => !hidden && !sharedGroups.has(helpGroupHeading),
  );
  const groups = help.groupItems(own, own, ({ helpGroupHeading = 'Options:' }) => helpGroupHeading);
  return [...groups].map(([heading, options]) =>
    flagTable(options, heading === 'Options:' ? 'Flag' : inlineMarkdown(heading.replace(/:$/, ''))),
  );
}

function flagTable(options: readonly Option[], title = 'Flag'): string {
  const rows = options.map((option) => [
    `\`${option.flags}\``,
    `${option.mandatory ? 'Required. ' : ''}${meaning(help.optionDescription(option))}`,
  ]);
  return markdownTable([[title, 'Meaning'], ...rows]);
}

function meaning(description: string): string {
  return inlineMarkdown(description).replace(/^[a-z]/, (letter) => letter.toUpperCase());
}

function sharedFlagsLine(command: Command): string {
  const links = [...sharedGroups]
    .filter(([heading]) => command.options.some(({ helpGroupHeading }) => helpGroupHeading === heading))
    .map(([, link]) => `the ${link}`);
  if (links.length === 0) return '';
  const timeout = defaultTimeoutOf(command) ?? usualTimeout;
  const otherTimeout = timeout === usualTimeout ? '' : ` \`--timeout\` defaults to \`${timeout}\`.`;
  return paragraph(`It takes ${new Intl.ListFormat('en-GB').format(links)}.${otherTimeout}`);
}

/** Returns the text that follows the flags in the command's help. Commander offers it only as output. */
function notesOf(command: Command): string {
  let notes = '';
  command
    .configureHelp({ formatHelp: () => '' })
    .configureOutput({
      writeOut: (text) => {
        notes += text;
      },
    })
    .outputHelp();
  return notes;
}
