// Commands and sample input for the benchmark helpers, which return the same reply in three languages and two modes.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';

export const helperKinds = [
  'exec-sh',
  'exec-python',
  'exec-node',
  'persistent-sh',
  'persistent-python',
  'persistent-node',
] as const;

export type HelperKind = (typeof helperKinds)[number];

const programs = { sh: ['sh', 'sh'], python: ['python3', 'py'], node: [process.execPath, 'js'] } as const;

/** Returns the helper's program and arguments. */
export function commandOf(kind: HelperKind): [program: string, ...args: string[]] {
  const [mode, language] = kind.split('-') as ['exec' | 'persistent', keyof typeof programs];
  const [program, suffix] = programs[language];
  return [program, join(projectRoot(), 'test/bench/helpers', `${mode}.${suffix}`)];
}

/** Returns the provisioner settings that select this helper. */
export function helperSettings(kind: HelperKind): { readonly helper: string; readonly helper_mode: string } {
  return { helper: commandOf(kind).map(quoteWord).join(' '), helper_mode: modeOf(kind) };
}

export function modeOf(kind: HelperKind): 'exec' | 'persistent' {
  return kind.startsWith('exec') ? 'exec' : 'persistent';
}

/** Helper input for a swarm node, in the provisioner's format. */
export const sampleInput = `${JSON.stringify({
  identity: 'node-00001.swarm.local',
  csr: null,
  ed25519_pubkey: null,
  inventory: JSON.stringify({
    agents: ['choria_provision', 'choria_util', 'discovery', 'rpcutil'],
    classes: [],
    collectives: ['provisioning'],
    data_plugins: ['choria', 'machine_state'],
    facts: {
      fqdn: 'node-00001.swarm.local',
      hostname: 'node-00001',
      domain: 'swarm.local',
      os: { name: 'Debian', family: 'Debian', release: { major: '12', full: '12.5' } },
      processors: { count: 2, isa: 'x86_64' },
      memory: { system: { total_bytes: 8_589_934_592 } },
      uptime_seconds: 42.5,
    },
    machines: [],
    main_collective: 'provisioning',
    version: '0.1.0',
    upgradable: true,
  }),
  jwt: null,
})}\n`;

/** Runs a helper once and returns its configuration as the JSON string that Configure takes. */
export async function configurationOf(kind: HelperKind): Promise<string> {
  const [program, ...args] = commandOf(kind);
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  // Ignore EPIPE from a helper that exits without reading its input.
  child.stdin.on('error', () => {});
  child.stdin.end(sampleInput);
  const [reply, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  if (code !== 0) throw new Error(`helper ${args.join(' ')} exited with code ${code}`);
  return JSON.stringify(JSON.parse(reply).configuration);
}
