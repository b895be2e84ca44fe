// Prepares the temporary site of a rehearsal, whose secrets_dir replaces that of the profiles, and starts its nodes.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Stack } from '../launch/stack.ts';
import { type FirstProfiles, preparePublishingSite } from '../site.ts';
import type { Rehearsal } from './inputs.ts';

/** Returns a configured stack in `directory` that has not been started yet. */
export function prepareSite({ fleet, nodes }: Rehearsal, directory: string): Promise<Stack> {
  return preparePublishingSite({
    directory,
    nodes: nodes.length,
    // Like the tokens of `slipway user-data`, the token does not keep a configured node in provisioning mode.
    credentials: { provisioningByDefault: false, extensions: fleet.extensions },
    provisioner: {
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

/** Returns the rehearsed profiles, with a placeholder for each of their secrets. */
export function firstProfilesOf({ bundle, set }: Rehearsal): FirstProfiles {
  return {
    profilesFile: bundle.profilesFile,
    files: Object.fromEntries(bundle.files.map(({ path, content }) => [path, content])),
    secrets: new Map(set.secrets.keys().map((name) => [name, placeholderOf(name)])),
  };
}

/** Returns the text that stands for a secret. It is also valid base64, for files with that encoding. */
export function placeholderOf(name: string): string {
  const text = `PLACEHOLDER${name.replaceAll(/[^a-z\d]/gi, '')}`;
  return text.padEnd(4 * Math.ceil(text.length / 4), '0');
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
