// Lists all commands in the order of the help. Each command's module is loaded on demand, to keep startup fast.

import type { Command } from 'commander';
import { serviceCommand } from './commands/services/commands.ts';
import { commonHeading } from './help/format.ts';
import type { Terminal } from './terminal.ts';

/** Adds options and an action to a command. `args` is the whole command line. */
type DefineCommand = (command: Command, terminal: Terminal, args: readonly string[]) => void;

export interface CommandEntry {
  /** Name and arguments in Commander syntax. */
  readonly signature: string;
  readonly summary: string;
  readonly load: () => Promise<DefineCommand>;
}

export interface CommandGroup {
  readonly heading: string;
  readonly commands: readonly CommandEntry[];
}

export const commandTable: readonly CommandGroup[] = [
  {
    heading: commonHeading,
    commands: [
      entry(
        'init <DIR>',
        'Create credentials and configuration for a new site',
        async () => (await import('./commands/init/command.ts')).defineInit,
      ),
      entry(
        'apply [PATH]',
        'Publish the profiles and update the nodes',
        async () => (await import('./commands/apply/command.ts')).defineApply,
      ),
      entry(
        'user-data',
        'Print a script or cloud-init data that adds machines',
        async () => (await import('./commands/user-data/command.ts')).defineUserData,
      ),
      entry(
        'status',
        "Show the site's health and what needs attention",
        async () => (await import('./commands/status/command.ts')).defineStatus,
      ),
      entry(
        'fleet',
        'List every node with its health and its main problem',
        async () => (await import('./commands/fleet/command.ts')).defineFleet,
      ),
      entry(
        'why <ID>',
        'Show whether a node is well, and what to do if it is not',
        async () => (await import('./commands/hosts/show.ts')).defineWhy,
      ),
      entry(
        'ui',
        'Open a live dashboard in the browser',
        async () => (await import('./commands/ui/command.ts')).defineUi,
      ),
      entry(
        'plan [ID]',
        'Show what an update would change on each node',
        async () => (await import('./commands/plan/command.ts')).definePlan,
      ),
      entry(
        'profiles',
        'Check profiles and show what they give a node',
        async () => (await import('./commands/profiles/commands.ts')).defineProfiles,
      ),
      entry(
        'secret',
        "Set, list and delete the profiles' secrets",
        async () => (await import('./commands/secret/commands.ts')).defineSecret,
      ),
      entry(
        'identity',
        'Approve, list, retire and forget machines',
        async () => (await import('./commands/identity/command.ts')).defineIdentity,
      ),
      entry(
        'operator',
        'Add, list and revoke admins, operators and viewers',
        async () => (await import('./commands/operator/commands.ts')).defineOperator,
      ),
      entry(
        'context',
        'Save and select connection settings',
        async () => (await import('./commands/context/commands.ts')).defineContext,
      ),
      entry(
        'backup <FILE>',
        "Save a site's settings, keys, profiles and store",
        async () => (await import('./commands/backup/command.ts')).defineBackup,
      ),
      entry(
        'restore <FILE> [DIR]',
        'Restore a site from a backup, or check the backup',
        async () => (await import('./commands/restore/command.ts')).defineRestore,
      ),
    ],
  },
  {
    heading: 'Control commands:',
    commands: [
      entry(
        'update [ID...]',
        'Send configured nodes their current configuration',
        async () => (await import('./commands/control/hosts.ts')).defineUpdate,
      ),
      entry(
        'rollout',
        'List, follow, stop and resume rollouts',
        async () => (await import('./commands/rollout/command.ts')).defineRollout,
      ),
      entry(
        'pause [MESSAGE]',
        'Pause provisioning',
        async () => (await import('./commands/control/pause.ts')).definePause,
      ),
      entry(
        'resume [MESSAGE]',
        'Resume provisioning',
        async () => (await import('./commands/control/pause.ts')).defineResume,
      ),
      entry(
        'provision [ID]',
        'Provision nodes now',
        async () => (await import('./commands/control/hosts.ts')).defineProvision,
      ),
      entry(
        'reprovision [ID]',
        'Return configured nodes to provisioning mode',
        async () => (await import('./commands/control/hosts.ts')).defineReprovision,
      ),
      entry(
        'restart [ID]',
        "Restart nodes' agents",
        async () => (await import('./commands/control/hosts.ts')).defineRestart,
      ),
      entry(
        'shutdown [ID]',
        "Stop nodes' agents",
        async () => (await import('./commands/control/hosts.ts')).defineShutdown,
      ),
    ],
  },
  {
    heading: 'Setup commands:',
    commands: [
      entry(
        'demo',
        'Provision simulated nodes on this machine',
        async () => (await import('./commands/demo/command.ts')).defineDemo,
      ),
      entry(
        'kubernetes',
        "Bring a site's files and store to the Helm chart's pods",
        async () => (await import('./commands/kubernetes/commands.ts')).defineKubernetes,
      ),
      entry(
        'config',
        'Validate configuration files',
        async () => (await import('./commands/config/commands.ts')).defineConfig,
      ),
      entry(
        'ca',
        'Show, create and replace CAs',
        async () => (await import('./commands/ca/commands.ts')).defineCa,
      ),
      entry(
        'certs',
        "Renew a site's certificates, or create development ones",
        async () => (await import('./commands/certs/commands.ts')).defineCerts,
      ),
      entry(
        'keys',
        'Create ed25519 keys for signing tokens',
        async () => (await import('./commands/keys/commands.ts')).defineKeys,
      ),
      entry(
        'token',
        'Create, view, verify, list and revoke tokens',
        async () => (await import('./commands/token/commands.ts')).defineToken,
      ),
    ],
  },
  {
    heading: 'Service commands:',
    commands: [
      entry('discovery', 'Run the discovery service', async () => serviceCommand('discovery')),
      entry('provisioner', 'Run the provisioner', async () => serviceCommand('provisioner')),
      entry('agent', 'Run the agent that provisions this machine', async () => serviceCommand('agent')),
      entry('mock-node', 'Simulate one or more nodes', async () => serviceCommand('mock-node')),
    ],
  },
  {
    heading: 'General commands:',
    commands: [
      entry(
        'help [COMMAND...]',
        'Show the help of a command, or list the commands',
        async () => (await import('./commands/help/command.ts')).defineHelp,
      ),
      entry(
        'version',
        'Show the versions of this command and the provisioner',
        async () => (await import('./commands/version/command.ts')).defineVersion,
      ),
      entry(
        'completion <SHELL>',
        'Print the completion script for bash, zsh or fish',
        async () => (await import('./commands/completion/command.ts')).defineCompletion,
      ),
    ],
  },
  {
    heading: 'Diagnostic commands:',
    commands: [
      entry(
        'events',
        'List or follow provisioning events',
        async () => (await import('./commands/events/command.ts')).defineEvents,
      ),
      entry(
        'hook-output <ID>',
        "Fetch a managed node's withheld hook output",
        async () => (await import('./commands/hook-output/command.ts')).defineHookOutput,
      ),
      entry(
        'cluster',
        "Show a cluster's members and their share of the nodes",
        async () => (await import('./commands/cluster/command.ts')).defineCluster,
      ),
      entry(
        'webhooks',
        'Show, test and unblock webhooks',
        async () => (await import('./commands/webhooks/command.ts')).defineWebhooks,
      ),
      entry(
        'helper',
        'Test the helper',
        async () => (await import('./commands/helper/commands.ts')).defineHelper,
      ),
      entry(
        'hosts',
        "List the scheduler's queue, runs, holds and backoffs",
        async () => (await import('./commands/hosts/list.ts')).defineHosts,
      ),
      entry(
        'host <ID>',
        "Show one node's scheduling details and recent runs",
        async () => (await import('./commands/hosts/show.ts')).defineHost,
      ),
      entry(
        'release <ID>',
        'Drop a node from the scheduler until its next sighting',
        async () => (await import('./commands/control/hosts.ts')).defineRelease,
      ),
      entry(
        'nodes',
        'List what discovery sees in provisioning mode',
        async () => (await import('./commands/nodes/commands.ts')).defineNodes,
      ),
      entry(
        'discover',
        'Run a discovery cycle now',
        async () => (await import('./commands/nodes/commands.ts')).defineDiscover,
      ),
    ],
  },
];

export const commandNames: readonly string[] = commandTable.flatMap(({ commands }) => commands.map(nameOf));

/** Returns the first word of the signature. */
export function nameOf({ signature }: CommandEntry): string {
  return signature.split(' ')[0] ?? '';
}

function entry(signature: string, summary: string, load: CommandEntry['load']): CommandEntry {
  return { signature, summary, load };
}
