// Writes the demo's profiles, and makes the edit that the dashboard demo rolls out.

import { join } from 'node:path';
import { writeAtomically } from '../files/write.ts';
import { authoritySettings, createAuthorities } from '../site/certs/authorities.ts';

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

/** Writes the profiles and their CAs, and returns the provisioner's settings for them. */
export async function writeProfiles(directory: string): Promise<Record<string, unknown>> {
  await createAuthorities(directory, new Date());
  const path = join(directory, 'profiles.yaml');
  await writeAtomically({ path, text: profiles, isPrivate: false }, true);
  await writeWebTemplate(directory, 'TLSv1.2 TLSv1.3');
  return { profiles: path, certificates: authoritySettings(directory) };
}

/** Changes one file of the profile `web`. */
export function editWebProfile(directory: string): Promise<void> {
  return writeWebTemplate(directory, 'TLSv1.3');
}

async function writeWebTemplate(directory: string, protocols: string): Promise<void> {
  const text = `server {
  listen 443 ssl;
  server_name {{ identity }};
  ssl_certificate /etc/nginx/tls/cert.pem;
  ssl_certificate_key /etc/nginx/tls/key.pem;
  ssl_protocols ${protocols};
}
`;
  await writeAtomically({ path: join(directory, 'site.conf'), text, isPrivate: false }, true);
}
