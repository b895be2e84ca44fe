// Lists all commands in the order of `--help`. Each command's module is loaded on demand, to keep startup fast.

import type { Command } from 'commander';
import { serviceCommand } from './services/commands.js';
import type { Terminal } from './terminal.js';

/** Adds options and an action to a command. `args` is the whole command line. */
type DefineCommand = (command: Command, terminal: Terminal, words: readonly string[]) => void;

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
    heading: 'See what happens:',
    commands: [
      entry(
        'status',
        'how the provisioner does',
        async () => (await import('./status/command.js')).defineStatus,
      ),
      entry(
        'hosts',
        'the hosts that the provisioner knows',
        async () => (await import('./hosts/list.js')).defineHosts,
      ),
      entry('host <ID>', 'all about one host', async () => (await import('./hosts/show.js')).defineHost),
      entry(
        'why <ID>',
        'what a host waits for, until when, and what to do',
        async () => (await import('./hosts/show.js')).defineWhy,
      ),
      entry(
        'events',
        'what happened, and what happens',
        async () => (await import('./events/command.js')).defineEvents,
      ),
      entry(
        'nodes',
        'the nodes in provisioning mode that discovery knows',
        async () => (await import('./nodes/commands.js')).defineNodes,
      ),
    ],
  },
  {
    heading: 'Steer:',
    commands: [
      entry(
        'pause [MESSAGE]',
        'starts no more runs',
        async () => (await import('./control/pause.js')).definePause,
      ),
      entry(
        'resume [MESSAGE]',
        'ends a pause',
        async () => (await import('./control/pause.js')).defineResume,
      ),
      entry(
        'provision <ID>',
        'provisions a host now',
        async () => (await import('./control/hosts.js')).defineProvision,
      ),
      entry(
        'reprovision <ID>',
        'puts a configured node back into provisioning mode',
        async () => (await import('./control/hosts.js')).defineReprovision,
      ),
      entry(
        'release <ID>',
        'forgets a host, so that its next sighting admits it',
        async () => (await import('./control/hosts.js')).defineRelease,
      ),
      entry(
        'discover',
        'has discovery look for nodes now',
        async () => (await import('./nodes/commands.js')).defineDiscover,
      ),
    ],
  },
  {
    heading: 'Prepare:',
    commands: [
      entry(
        'demo',
        'provisions simulated nodes on this machine',
        async () => (await import('./demo/command.js')).defineDemo,
      ),
      entry(
        'init <DIR>',
        'creates the credentials and configuration of a new site',
        async () => (await import('./init/command.js')).defineInit,
      ),
      entry('helper', 'tries the helper', async () => (await import('./helper/commands.js')).defineHelper),
      entry(
        'config',
        'checks configuration files',
        async () => (await import('./config/commands.js')).defineConfig,
      ),
      entry(
        'certs',
        'certificates for services, operators and viewers',
        async () => (await import('./certs/commands.js')).defineCerts,
      ),
      entry(
        'keys',
        'ed25519 keys, which sign tokens',
        async () => (await import('./keys/commands.js')).defineKeys,
      ),
      entry(
        'token',
        'tokens that nodes boot with, and tokens that they are given',
        async () => (await import('./token/commands.js')).defineToken,
      ),
    ],
  },
  {
    heading: 'Run services:',
    commands: [
      entry('discovery', 'runs discovery', async () => serviceCommand('discovery')),
      entry('provisioner', 'runs the provisioner', async () => serviceCommand('provisioner')),
      entry('agent', 'runs the agent that provisions this machine', async () => serviceCommand('agent')),
      entry('mock-node', 'plays one node, or thousands', async () => serviceCommand('mock-node')),
    ],
  },
];

function entry(signature: string, summary: string, load: CommandEntry['load']): CommandEntry {
  return { signature, summary, load };
}
