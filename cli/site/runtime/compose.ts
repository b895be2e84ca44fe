// Writes the compose file of a site, and gives each container's user its directory.

import { chmodSync, existsSync, lchownSync, lstatSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../files/project-root.ts';
import { writeAtomically } from '../../files/write.ts';
import { type PublishedPorts, readCompose } from '../compose-file.ts';
import type { Service } from '../file-table.ts';
import { services, sitePaths } from '../file-table.ts';
import { mounts, systemDirectory } from '../layout.ts';
import { ports } from '../network.ts';
import { volumeOf } from './compose-project.ts';

/** The user IDs for a site that root creates. The images' own ID, 1000, usually belongs to a person on the host. */
const serviceUsers = { discovery: 7410, provisioner: 7420 } as const;

/**
 * Returns the compose file for the site in this directory. It keeps the project and the volume that an existing file names.
 *
 * The mounts have SELinux's shared label. With a private one, "compose run" would take a directory from the running service.
 *
 * @param isRootless as in {@link installCompose}, which corrects the users
 */
export function composeYaml(directory: string, published: PublishedPorts, isRootless = false): string {
  // Without an address, Docker publishes a port on both IPv4 and IPv6.
  const port = (name: keyof PublishedPorts) =>
    JSON.stringify(`${published[name].replace(/^(0\.0\.0\.0|\[::\]):/, '')}:${ports[name]}`);
  const service = (name: Service) => `  ${name}:
    image: slipway-${name}
${buildOf(name)}    pull_policy: never
    command: [--config, ${systemDirectory}/${name}/${name}.yaml]
    user: "${userOf(directory, name, isRootless).join(':')}"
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
      - ./public:${systemDirectory}/public:ro,z
      - ./${name}:${systemDirectory}/${name}:ro,z`;
  const project = readCompose(directory)?.get('name');
  const projectLine = project === undefined ? '' : `name: ${JSON.stringify(project)}\n`;
  return `# Start the site with "docker compose up -d". See docs/guides/deploy.md in the Slipway package.
# Each container mounts only public/ and its own directory. Never mount certs/, which has the site CA's key.

${projectLine}services:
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

/**
 * Sets the owners of the mounts, and adapts the compose file to this host, keeping the operator's edits.
 *
 * @param isRootless true if the engine maps the calling user to user 0 of its containers
 */
export async function installCompose(directory: string, isRootless: boolean): Promise<void> {
  const document = readCompose(directory);
  const before = JSON.stringify(document);
  for (const mount of mounts) chmodSync(join(directory, mount), 0o755);
  for (const name of services) {
    const user = userOf(directory, name, isRootless);
    if (process.geteuid?.() === 0) chownTree(realpathSync(join(directory, name), 'buffer'), user);
    if (!document?.hasIn(['services', name])) continue;
    // An operator's own mapping of users, such as Podman's keep-id, decides which one can read the files.
    const hasOwnMapping = isRootless && document.hasIn(['services', name, 'userns_mode']);
    if (!hasOwnMapping) document.setIn(['services', name, 'user'], user.join(':'));
    const clone = String(document.getIn(['services', name, 'build', 'context']));
    if (clone.startsWith('/') && !existsSync(clone)) document.deleteIn(['services', name, 'build']);
  }
  if (JSON.stringify(document) !== before)
    await writeAtomically(
      { path: join(directory, sitePaths.compose), text: String(document), isPrivate: false },
      true,
    );
}

/** A container runs as the owner of its directory, unless that is the host's root. */
function userOf(directory: string, name: Service, isRootless: boolean): [uid: number, gid: number] {
  if (isRootless) return [0, 0];
  const { uid, gid } = statSync(join(directory, name));
  return uid === 0 ? [serviceUsers[name], serviceUsers[name]] : [uid, gid];
}

/** Lets Compose build a missing image if this command runs from a clone. */
function buildOf(target: Service): string {
  const context = projectRoot();
  if (!existsSync(join(context, 'Dockerfile')) || context.includes('$')) return '';
  return `    build: {context: ${JSON.stringify(context)}, target: ${target}}\n`;
}

/** Does not follow links. The path is in bytes, because a file's name need not be UTF-8. */
function chownTree(path: Buffer, user: [number, number]): void {
  lchownSync(path, ...user);
  if (!lstatSync(path).isDirectory()) return;
  for (const name of readdirSync(path, 'buffer'))
    chownTree(Buffer.concat([path, Buffer.from('/'), name]), user);
}
