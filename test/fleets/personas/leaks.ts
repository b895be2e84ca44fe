// Detects connections, processes and temporary files that remain when a site is idle.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import type { DisruptionRunner } from './disruption-runner.ts';
import { type Footprint, footprintOf } from './footprint.ts';
import { services } from './footprint-monitor.ts';
import type { Machine } from './machine.ts';

/**
 * The limit for an idle service, independent of fleet size. It covers the Node.js runtime, listeners,
 * connections between services and metrics requests.
 */
const maxFiles = 60;

/** Returns the tunnels, descriptors and processes that an idle site should have released. */
export async function leakedResources(runner: DisruptionRunner, nodes: number): Promise<string[]> {
  const tunnels = (await runner.stack.metrics('discovery'))?.sum('slipway_discovery_tunnels');
  const leaks = services.flatMap((service) => {
    const found = footprintOf(runner.pidOf(service) ?? 0);
    if (found === undefined) return [`${service} is not running`];
    return leaksOf(service, found, nodes).map((what) => `${service}: ${what}`);
  });
  return tunnels === 0 ? leaks : [...leaks, `${tunnels} open tunnels`];
}

function leaksOf(service: ServiceName, found: Footprint, nodes: number): string[] {
  const { files, children } = found;
  // The nodes' streams stay open, and up to 50 share a connection.
  const streamConnections = service === 'provisioner' ? 0 : Math.ceil(nodes / 50);
  // The provisioner's only child is the spawner of its helpers.
  const maxChildren = service === 'provisioner' ? 1 : 0;
  const helpers = children.flatMap((pid) => footprintOf(pid)?.children ?? []);
  return [
    ...(files > maxFiles + streamConnections ? [`${files} open files`] : []),
    ...(children.length > maxChildren ? [`${children.length} child processes`] : []),
    ...(helpers.length > 0 ? [`${helpers.length} helpers`] : []),
  ];
}

/**
 * Returns the temporary files that were not removed.
 *
 * @param temporary the services' TMPDIR
 */
export function leakedFiles(stack: Stack, machines: readonly Machine[], temporary: string): string[] {
  const nodeFiles = machines
    .filter(({ disk }) => disk.confirmed)
    .flatMap(({ name }) => {
      const state = join(stack.nodesDirectory, name, 'state');
      return filesIn(state).flatMap((file) => (file === 'manifest.json' ? [] : [`${name}/state/${file}`]));
    });
  const provisionerFiles = Object.entries(persistentFiles).flatMap(([folder, files]) =>
    filesIn(join(stack.directory, folder)).flatMap((file) =>
      files.includes(file) ? [] : [`${folder}/${file}`],
    ),
  );
  return [...nodeFiles, ...provisionerFiles, ...filesIn(temporary).map((file) => join(temporary, file))];
}

/** The provisioner's persistent files, by folder. */
const persistentFiles: Readonly<Record<string, readonly string[]>> = {
  'provisioner-data': ['paused.json', 'lock', 'events', 'events.head', 'nodes.journal', 'keyed.journal'],
  'provisioner-data/events': ['data.mdb', 'lock.mdb'],
};

function filesIn(folder: string): string[] {
  return existsSync(folder) ? readdirSync(folder) : [];
}
