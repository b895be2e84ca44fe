// Lists all commands in the order of `--help`. Each command's module is loaded on demand, to keep startup fast.

import type { Command } from 'commander';
import { serviceCommand } from './services/commands.js';
import type { Terminal } from './terminal.js';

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
    heading: 'Status commands:',
    commands: [
      entry(
        'status',
        'Show provisioner status',
        async () => (await import('./status/command.js')).defineStatus,
      ),
      entry(
        'cluster',
        'Show the members of a provisioner cluster and their share',
        async () => (await import('./cluster/command.js')).defineCluster,
      ),
      entry(
        'fleet',
        'Show which nodes are done, which are failing, and why',
        async () => (await import('./fleet/command.js')).defineFleet,
      ),
      entry(
        'plan [ID]',
        'Show what an update would change on each node',
        async () => (await import('./plan/command.js')).definePlan,
      ),
      entry(
        'hosts',
        "List the provisioner's hosts",
        async () => (await import('./hosts/list.js')).defineHosts,
      ),
      entry(
        'host <ID>',
        "Show a host's record and recent runs",
        async () => (await import('./hosts/show.js')).defineHost,
      ),
      entry(
        'why <ID>',
        "Explain a host's state and what to do about it",
        async () => (await import('./hosts/show.js')).defineWhy,
      ),
      entry(
        'events',
        'List or follow provisioning events',
        async () => (await import('./events/command.js')).defineEvents,
      ),
      entry(
        'webhooks',
        'Show, test and unblock webhooks',
        async () => (await import('./webhooks/command.js')).defineWebhooks,
      ),
      entry(
        'nodes',
        'List discovered nodes in provisioning mode',
        async () => (await import('./nodes/commands.js')).defineNodes,
      ),
      entry(
        'ui',
        'Open a live dashboard in the browser',
        async () => (await import('./ui/command.js')).defineUi,
      ),
    ],
  },
  {
    heading: 'Control commands:',
    commands: [
      entry(
        'pause [MESSAGE]',
        'Pause provisioning',
        async () => (await import('./control/pause.js')).definePause,
      ),
      entry(
        'resume [MESSAGE]',
        'Resume provisioning',
        async () => (await import('./control/pause.js')).defineResume,
      ),
      entry(
        'update [ID]',
        'Send configured nodes their current configuration',
        async () => (await import('./control/hosts.js')).defineUpdate,
      ),
      entry(
        'provision [ID]',
        'Provision nodes now',
        async () => (await import('./control/hosts.js')).defineProvision,
      ),
      entry(
        'reprovision [ID]',
        'Return configured nodes to provisioning mode',
        async () => (await import('./control/hosts.js')).defineReprovision,
      ),
      entry(
        'restart [ID]',
        "Restart nodes' agents",
        async () => (await import('./control/hosts.js')).defineRestart,
      ),
      entry(
        'shutdown [ID]',
        "Stop nodes' agents",
        async () => (await import('./control/hosts.js')).defineShutdown,
      ),
      entry(
        'rollout',
        'List, follow, stop and resume rollouts',
        async () => (await import('./rollout/manage.js')).defineRollout,
      ),
      entry(
        'release <ID>',
        'Remove a host record until its next sighting',
        async () => (await import('./control/hosts.js')).defineRelease,
      ),
      entry(
        'identity',
        'Approve, list, retire and forget the machines behind names',
        async () => (await import('./identity/command.js')).defineIdentity,
      ),
      entry(
        'discover',
        'Run a discovery cycle now',
        async () => (await import('./nodes/commands.js')).defineDiscover,
      ),
    ],
  },
  {
    heading: 'Setup commands:',
    commands: [
      entry(
        'demo',
        'Provision simulated nodes on this machine',
        async () => (await import('./demo/command.js')).defineDemo,
      ),
      entry(
        'init <DIR>',
        'Create credentials and configuration for a new site',
        async () => (await import('./init/command.js')).defineInit,
      ),
      entry(
        'backup <FILE>',
        "Save a site's settings, keys, profiles and store to a file",
        async () => (await import('./backup/backup.js')).defineBackup,
      ),
      entry(
        'restore <FILE> <DIR>',
        'Restore a site from a backup',
        async () => (await import('./backup/restore.js')).defineRestore,
      ),
      entry(
        'user-data',
        'Print user data with a limited token for new machines',
        async () => (await import('./user-data/command.js')).defineUserData,
      ),
      entry(
        'context',
        'Save and select connection settings',
        async () => (await import('./context/commands.js')).defineContext,
      ),
      entry(
        'operator',
        'Add, list and revoke operators and viewers',
        async () => (await import('./operator/commands.js')).defineOperator,
      ),
      entry(
        'profiles',
        'Check profiles and show what they give a node',
        async () => (await import('./profiles/commands.js')).defineProfiles,
      ),
      entry('helper', 'Test the helper', async () => (await import('./helper/commands.js')).defineHelper),
      entry(
        'config',
        'Validate configuration files',
        async () => (await import('./config/commands.js')).defineConfig,
      ),
      entry('ca', 'Show, create and replace CAs', async () => (await import('./ca/commands.js')).defineCa),
      entry(
        'certs',
        "Renew a site's certificates, or create development ones",
        async () => (await import('./certs/commands.js')).defineCerts,
      ),
      entry(
        'keys',
        'Create ed25519 keys for signing tokens',
        async () => (await import('./keys/commands.js')).defineKeys,
      ),
      entry(
        'token',
        'Create, view and verify tokens',
        async () => (await import('./token/commands.js')).defineToken,
      ),
    ],
  },
  {
    heading: 'General commands:',
    commands: [
      // runSlipway turns `help COMMAND` into `COMMAND --help`.
      entry('help [COMMAND...]', 'Show the help of a command', async () => (command) => {
        command.action(() => command.parent?.outputHelp());
      }),
      entry(
        'version',
        'Show the versions of this command and of the provisioner',
        async () => (await import('./version/command.js')).defineVersion,
      ),
      entry(
        'completion <SHELL>',
        'Print the completion script for bash, zsh or fish',
        async () => (await import('./completion/command.js')).defineCompletion,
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
];

function entry(signature: string, summary: string, load: CommandEntry['load']): CommandEntry {
  return { signature, summary, load };
}
