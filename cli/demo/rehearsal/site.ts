// Prepares and starts the temporary site of a rehearsal. The profiles are published to it, so that its own secrets_dir
// replaces theirs, and the provisioner has no path to their directory.

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RevisionServiceService as revisions } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { authoritySettings, createAuthorities } from '../../site/certs/authorities.ts';
import { Stack } from '../launch/stack.ts';
import type { Rehearsal } from './inputs.ts';

const publishTimeoutMs = 300_000;

/** Returns a configured stack in `directory` that has not been started yet. */
export async function prepareSite({ fleet, set, nodes }: Rehearsal, directory: string): Promise<Stack> {
  const secretsDirectory = join(directory, 'secrets');
  await mkdir(secretsDirectory, { mode: 0o700 });
  for (const name of set.secrets.keys())
    await writeFile(join(secretsDirectory, name), placeholderOf(name), { mode: 0o600 });
  await createAuthorities(directory, new Date());
  const interval = `${Math.max(5, Math.ceil(nodes.length / 100))}s`;
  return await Stack.prepare({
    directory,
    nodes: nodes.length,
    tls: 'required',
    nodeKeys: true,
    // Like the tokens of `slipway user-data`, the token does not keep a configured node in provisioning mode.
    credentials: {
      grantsAdmin: true,
      provisioningByDefault: false,
      extensions: fleet.extensions,
      maxUses: nodes.length,
    },
    env: { ...withoutSettings(process.env), TMPDIR: directory },
    discovery: { interval, max_reports_per_second: Math.max(500, nodes.length) },
    provisioner: {
      interval,
      publish: true,
      secrets_dir: secretsDirectory,
      certificates: authoritySettings(directory),
      features: { jwt: true, ed25519: true, files: true, upgrades: true },
      upgrades_repository: 'https://releases.invalid/',
      restart_splay: '0s',
      // One process simulates all nodes, so a healthy one can be slow to answer.
      identify_timeout: '30s',
      rpc_timeout: '30s',
      // A node's restart waits for the first boots of all the others.
      confirm_timeout: '1h',
    },
  });
}

/** Returns the text that stands for a secret. It is also valid base64, for files with that encoding. */
function placeholderOf(name: string): string {
  const text = `PLACEHOLDER${name.replaceAll(/[^a-z\d]/gi, '')}`;
  return text.padEnd(4 * Math.ceil(text.length / 4), '0');
}

/** Variables override the services' settings, so those of a real site could name its secrets, store or webhooks. */
export function withoutSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !/^(?:SLIPWAY|OTEL)_/.test(name)));
}

/**
 * Starts the services, and publishes the profiles.
 *
 * @returns the provisioner's warnings about the profiles
 * @throws ServiceEndedError, CommandError; AbortError if the signal is aborted
 */
export async function startSite(stack: Stack, { bundle }: Rehearsal, signal: AbortSignal): Promise<string[]> {
  await stack.start('discovery', { signal });
  await stack.start('provisioner', { signal });
  const terminal = { env: {}, err: (text: string) => void process.stderr.write(text) };
  const connection = { ...stack.operatorConnection, timeout: publishTimeoutMs };
  return await withProvisioner(connection, terminal, async ({ call }) => {
    const files = { profilesFile: bundle.profilesFile, files: [...bundle.files] };
    const { id, base, warnings } = await call(revisions.proposeRevision, { files });
    await call(revisions.publishRevision, { id, base, commit: '', isUndo: false, stopRollouts: [] });
    return warnings;
  });
}

/** Starts the nodes, and does not wait for them. They call home, and so open no port. */
export async function startNodes(stack: Stack, { fleet, nodes }: Rehearsal): Promise<void> {
  if (stack.trust === undefined) throw new Error('a rehearsal needs a stack with node keys');
  const nodesFile = join(stack.directory, 'nodes.json');
  const factsFile = join(stack.directory, 'facts.json');
  const machines = nodes.map(({ identity, labels, architecture }) => ({ identity, labels, architecture }));
  await writeFile(nodesFile, JSON.stringify(machines));
  await writeFile(factsFile, JSON.stringify(fleet.facts));
  await stack.addSwarm('mock-node', [
    ...['--managed', '--call-home-keep-open', '--share-certificate'],
    ...['--nodes-file', nodesFile, '--facts-file', factsFile],
    ...['--discovery', `127.0.0.1:${stack.ports.nodes}`, '--jwt-file', stack.trust.provisioningToken],
    ...['--dir', stack.nodesDirectory],
  ]);
}
