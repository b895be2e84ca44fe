// Detects connections, processes and temporary files that remain when a site is idle.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ServiceName } from '../../../cli/launch/project.js';
import type { Stack } from '../../../cli/launch/stack.js';
import type { DisruptionRunner } from './disruption-runner.js';
import { type Footprint, footprintOf } from './footprint.js';
import { services } from './footprint-monitor.js';
import type { Machine } from './machine.js';

/**
 * The limit for an idle service, independent of fleet size. It covers the Node.js runtime, listeners,
 * connections between services and metrics requests.
 */
const maxFiles = 60;

/** Returns the connections, descriptors and processes that an idle site should have released. */
export function leakedResources(runner: DisruptionRunner): string[] {
  return services.flatMap((service) => {
    const found = footprintOf(runner.pidOf(service) ?? 0);
    if (found === undefined) return [`${service} is not running`];
    return leaksOf(service, found, runner.stack).map((what) => `${service}: ${what}`);
  });
}

function leaksOf(service: ServiceName, found: Footprint, { ports }: Stack): string[] {
  const { files, connections, children } = found;
  const toNodes = connections.filter((ends) => ends.some((end) => end.endsWith(`:${ports.swarm}`)));
  const wanted = service === 'provisioner' ? 1 : 0;
  const grandchildren = children.flatMap((pid) => footprintOf(pid)?.children ?? []);
  return [
    ...(toNodes.length > 0 ? [`${toNodes.length} connections to nodes, such as ${toNodes[0]}`] : []),
    ...(files > maxFiles ? [`${files} open files`] : []),
    ...(children.length !== wanted ? [`${children.length} child processes`] : []),
    ...(grandchildren.length > 0 ? [`${grandchildren.length} helpers`] : []),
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
