// Defines the demo's profiles, and writes the copy that the visitor can edit.

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ProfileFiles } from '../../client/index.ts';

/** Replaces a text in the template of the profile `web`. */
export interface WebEdit {
  readonly title: string;
  readonly from: string;
  readonly to: string;
}

/** In the dashboard demo, a node's role depends on the last digit of its number. Otherwise every node is `web`. */
const profiles = `profiles:
  - name: db
    match: { identity: "node-????[37]-*.swarm.local" }
    certificate: { directory: /etc/postgresql/tls, lifetime: 90d }
    ssh_host_certificate: { lifetime: 90d }
    files:
      - { path: /etc/postgresql/conf.d/site.conf, content: "cluster_name = '{{ identity }}'\\nssl = on\\n", mode: 0640 }
      - &motd { path: /etc/motd, content: "{{ identity }} is provisioned by Slipway.\\n" }
  - name: cache
    match: { identity: "node-????[059]-*.swarm.local" }
    certificate: { directory: /etc/redis/tls, lifetime: 45d }
    files:
      - { path: /etc/redis/site.conf, content: "tls-port 6379\\nmaxmemory 4gb\\n" }
      - *motd
  - name: web
    match: { identity: "*.swarm.local" }
    certificate: { directory: /etc/nginx/tls, lifetime: 60d }
    ssh_host_certificate: { lifetime: 60d }
    files:
      - { path: /etc/nginx/conf.d/site.conf, template: site.conf }
      - *motd
`;

const webTemplate = `server {
  listen 443 ssl;
  server_name {{ identity }};
  ssl_certificate /etc/nginx/tls/cert.pem;
  ssl_certificate_key /etc/nginx/tls/key.pem;
  ssl_protocols TLSv1.2 TLSv1.3;
}
`;

export const demoFiles: ProfileFiles = { 'profiles.yaml': profiles, 'site.conf': webTemplate };

/** nginx would reject the misspelt parameter. */
export const brokenEdit: WebEdit = { title: 'Enable HTTP/2', from: '443 ssl;', to: '443 ssl htpp2;' };
export const validEdit: WebEdit = { title: 'Require TLS 1.3', from: 'TLSv1.2 TLSv1.3', to: 'TLSv1.3' };

/** Returns the demo's files with the edit. */
export function editedFiles({ from, to }: WebEdit): ProfileFiles {
  return { ...demoFiles, 'site.conf': webTemplate.replace(from, to) };
}

/** Returns the directory of the profiles in the demo's directory. */
export function profilesDirectory(demoDirectory: string): string {
  return join(demoDirectory, 'profiles');
}

/** Writes the demo's files, and creates the directory if it is missing. */
export async function writeProfiles(directory: string): Promise<void> {
  await mkdir(directory, { recursive: true });
  for (const [name, content] of Object.entries(demoFiles)) await writeFile(join(directory, name), content);
}

/** Makes the edit in the directory, and keeps the visitor's own edits. */
export async function editWebProfile(directory: string, { from, to }: WebEdit): Promise<void> {
  const path = join(directory, 'site.conf');
  const text = await readFile(path, 'utf8');
  await writeFile(path, text.replace(from, to));
}
