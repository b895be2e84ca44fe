// Writes the compose file of a site, and gives each container's user its directory.

import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, lchownSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.js';
import { CommandError } from '../../command-error.js';
import { projectRoot } from '../../files/project-root.js';
import { writeAtomically } from '../../files/write.js';
import type { Service } from '../file-table.js';
import { sitePaths } from '../file-table.js';
import { mounts, systemDirectory } from '../layout.js';
import { ports } from '../network.js';

/** The host's `address:port` for each listener. */
export type PublishedPorts = Readonly<Record<'reports' | 'discovery' | 'provisioner', string>>;

/** The user IDs for a site that root creates. The images' own ID, 1000, usually belongs to a person on the host. */
const serviceUsers = { discovery: 7410, provisioner: 7420 } as const;

/** Returns the compose file for the site in this directory. It keeps the volume that an existing file names. */
export function composeYaml(directory: string, published: PublishedPorts): string {
  // Without an address, Docker publishes a port on both IPv4 and IPv6.
  const port = (name: keyof PublishedPorts) =>
    JSON.stringify(`${published[name].replace(/^(0\.0\.0\.0|\[::\]):/, '')}:${ports[name]}`);
  const service = (name: Service) => `  ${name}:
    image: slipway-${name}
${buildOf(name)}    pull_policy: never
    command: [--config, ${systemDirectory}/${name}/${name}.yaml]
    user: "${userOf(directory, name).join(':')}"
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    init: true
    restart: unless-stopped
    # Longer than shutdown_grace.
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, node, health.js, "${ports[name]}"]
      interval: 10s
    logging:
      driver: json-file
      options: {max-size: 20m, max-file: "5"}
    ulimits:
      nofile: {soft: 16384, hard: 16384}
    volumes:
      - ./public:${systemDirectory}/public:ro
      - ./${name}:${systemDirectory}/${name}:ro`;
  return `# Start the site with "docker compose up -d". See docs/guides/deploy.md in the Slipway package.
# Each container mounts only public/ and its own directory. Never mount certs/, which has the site CA's key.

services:
${service('discovery')}
    ports:
      - ${port('reports')}
      - ${port('discovery')}
      - "127.0.0.1:7411:7411"

${service('provisioner')}
      - data:/var/lib/slipway
    # This group of the image can write to a new volume.
    group_add: [node]
    ports:
      - ${port('provisioner')}
      - "127.0.0.1:7421:7421"

volumes:
  # With a fixed name, the site keeps its data if this directory is renamed.
  data: ${JSON.stringify(volumeOf(directory))}
`;
}

/** Returns the addresses that a site's compose file publishes, or the defaults for ports that it does not list. */
export function readPublishedPorts(directory: string): PublishedPorts {
  const { discovery, provisioner } = readCompose(directory)?.toJS()?.services ?? {};
  const text = JSON.stringify([discovery?.ports, provisioner?.ports]);
  const find = (port: number) => {
    const [, host = '0.0.0.0', published = port] =
      new RegExp(`"(?:([^"$]+):)?(\\d+):${port}"`).exec(text) ?? [];
    return `${host}:${published}`;
  };
  return {
    reports: find(ports.reports),
    discovery: find(ports.discovery),
    provisioner: find(ports.provisioner),
  };
}

/** Sets the owners of the mounts, and adapts the compose file to this host, keeping the operator's edits. */
export async function installCompose(directory: string): Promise<void> {
  const document = readCompose(directory);
  const before = JSON.stringify(document);
  for (const mount of mounts) chmodSync(join(directory, mount), 0o755);
  for (const name of ['discovery', 'provisioner'] as const) {
    const user = userOf(directory, name);
    if (process.geteuid?.() === 0) chownTree(join(directory, name), user);
    if (!document?.hasIn(['services', name])) continue;
    document.setIn(['services', name, 'user'], user.join(':'));
    const clone = String(document.getIn(['services', name, 'build', 'context']));
    if (clone.startsWith('/') && !existsSync(clone)) document.deleteIn(['services', name, 'build']);
  }
  if (JSON.stringify(document) !== before)
    await writeAtomically(
      { path: join(directory, sitePaths.compose), text: String(document), isPrivate: false },
      true,
    );
}

/**
 * Gives a staged site the volume of the site that it will replace, or a new one.
 *
 * @param isOwnBackup the staged site ran in this directory, so its volume applies if the directory's file names none
 */
export function adoptVolume(staging: string, directory: string, isOwnBackup = false): void {
  if (isOwnBackup && !ignoreErrors(() => readCompose(directory))?.hasIn(['volumes', 'data'])) return;
  const document = readCompose(staging);
  if (!document?.hasIn(['volumes', 'data'])) return;
  document.setIn(['volumes', 'data'], volumeOf(directory));
  writeFileSync(join(staging, sitePaths.compose), String(document));
}

/** Returns the definition of the site's data volume, or a new one if it has no compose file. */
function volumeOf(directory: string): object {
  const document = readCompose(directory);
  if (document?.contents === null)
    throw new CommandError(
      `${join(directory, sitePaths.compose)} is empty. Restore it, or delete it to use a new data volume, which lacks the retirements and revocations since the backup.`,
    );
  return document
    ? (document.toJS()?.volumes?.data ?? {})
    : { name: `slipway-${randomBytes(4).toString('hex')}` };
}

/** @throws CommandError if the file is invalid */
function readCompose(directory: string): ReturnType<typeof parseDocument> | undefined {
  const path = join(directory, sitePaths.compose);
  if (!existsSync(path)) return undefined;
  try {
    const document = parseDocument(readTextFile(path, maxFileBytes.configuration), { merge: true });
    const [error] = document.errors;
    if (error) throw new Error(`it is not valid YAML at line ${error.linePos?.[0].line}`);
    // Only the conversion finds an undefined alias.
    document.toJS();
    return document;
  } catch (cause) {
    throw new CommandError(
      `cannot read ${path}: ${messageOf(cause)}. Correct it, because it names the site's data volume.`,
      { cause },
    );
  }
}

/** A container runs as the owner of its directory, unless that is root. */
function userOf(directory: string, name: Service): [uid: number, gid: number] {
  const { uid, gid } = statSync(join(directory, name));
  return uid === 0 ? [serviceUsers[name], serviceUsers[name]] : [uid, gid];
}

/** Lets Compose build a missing image if this command runs from a clone. */
function buildOf(target: Service): string {
  const context = projectRoot();
  if (!existsSync(join(context, 'Dockerfile')) || context.includes('$')) return '';
  return `    build: {context: ${JSON.stringify(context)}, target: ${target}}\n`;
}

/** Does not follow links. */
function chownTree(directory: string, user: [number, number]): void {
  lchownSync(directory, ...user);
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) chownTree(join(directory, entry.name), user);
    else lchownSync(join(directory, entry.name), ...user);
  }
}
