// Runs examples/site on one machine. Each node has its own /etc and loopback address, and a script stands in for systemd.

import { execFileSync } from 'node:child_process';
import { appendFileSync, chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { PostgresServer } from '../../support/postgres/server.ts';
import { Service, Site } from './site.ts';

export const example = fileURLToPath(new URL('../../../examples/site', import.meta.url));
export const PATH = `${process.env.PATH}:/usr/sbin`;

const systemctl = `#!/bin/sh
set -e
cd "$NODE_ROOT"
[ "$1" != reset-failed ] || exit 0
case $2 in
  haproxy)
    if [ -e broken ]; then rm broken; cat etc/haproxy/haproxy.cfg; exit 1; fi
    haproxy -D -f etc/haproxy/haproxy.cfg -p server.pid -st $(cat server.pid) ;;
  nginx) if [ -s server.pid ]; then kill -HUP $(cat server.pid); else nginx -e stderr -p "$PWD" -c nginx.conf; fi ;;
  postgresql*)
    sed s/peer/trust/ etc/postgresql/15/main/pg_hba.conf > "$PGHOST/data/pg_hba.conf"
    psql -c 'select pg_reload_conf()' ;;
esac
`;
const temporaryPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
  (name) => `${name}_temp_path tmp;`,
);
const nginxConf = `pid server.pid; events {} http { access_log off; ${temporaryPaths.join(' ')} include etc/nginx/conf.d/*.conf; }`;

export async function startExample(secrets: Readonly<Record<string, string>>) {
  const postgres = await PostgresServer.create();
  onTestFinished(() => postgres[Symbol.asyncDispose]());
  const ports = await freePorts(['www', 'web', 'monitor']);
  const site = await Site.start({ SLIPWAY_MONITOR_PORT: String(ports.monitor), SLIPWAY_LOGLEVEL: 'debug' });
  chmodSync(site.root, 0o755);
  const user = process.getuid?.() === 0 ? 'nobody' : userInfo().username;
  const adapted = (name: string, identity = '{{ identity }}') =>
    readFileSync(join(example, name), 'utf8')
      .replaceAll(/(?<=: )\/etc\/[^\s,]+/g, (path) => (name === 'profiles.yaml' ? `"${path}"` : path))
      .replaceAll('/etc/', `${site.root}/${identity}/etc/`)
      .replaceAll('192.0.2.', '127.0.0.')
      .replaceAll(/owner: [\w-]+/g, `owner: ${user}`)
      .replace(/user haproxy|runuser -u postgres -- /, '')
      .replace('postgres:600', `${user}:600`)
      .replace('mkdir -p /run/sshd && sshd -t && ', '')
      .replace('nginx -t', 'nginx -t -e stderr -p "$NODE_ROOT" -c nginx.conf')
      .replace('{ port: 443 }', `{ port: ${ports.www} }`)
      .replace('web_port: 8443, db_port: 5432', `web_port: ${ports.web}, db_port: ${postgres.port}`);
  const write = (name: string, text: string) => writeFileSync(join(site.directory, name), text);
  for (const name of ['secrets', 'templates']) mkdirSync(join(site.directory, name));
  for (const [name, value] of Object.entries(secrets)) write(`secrets/${name}`, `${value}\n`);
  const templates = readdirSync(join(example, 'templates')).map((name) => `templates/${name}`);
  for (const name of [...templates, 'nodes.csv', 'profiles.yaml']) write(name, adapted(name));
  await site.provisioner.logged(/profiles_reloaded/);
  writeFileSync(join(site.newDirectory('bin'), 'systemctl'), systemctl, { mode: 0o755 });
  const onNode = (name: string, path: string) => join(site.root, `${name}.example.net`, path);
  const settings = onNode('db-1', 'etc/postgresql/15/main/conf.d/site.conf');
  appendFileSync(join(postgres.folder, 'data/postgresql.conf'), `include_if_exists '${settings}'\n`);

  const agents = ['lb-1', 'web-1', 'web-2', 'db-1'].map((name) => {
    const identity = `${name}.example.net`;
    const hostKey = join(site.newDirectory(`${identity}/etc/ssh`), 'ssh_host_ed25519_key');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', hostKey]);
    writeFileSync(onNode(name, 'nginx.conf'), nginxConf);
    writeFileSync(onNode(name, 'server.pid'), '');
    onTestFinished(() => {
      const pid = Number(ignoreErrors(() => readFileSync(onNode(name, 'server.pid'), 'utf8')));
      if (pid > 0) process.kill(pid);
    });
    write(
      `${name}.yaml`,
      readFileSync(join(site.directory, 'agent.yaml'), 'utf8') + adapted('services.yaml', identity),
    );
    return new Service(['agent', '--config', join(site.directory, `${name}.yaml`)], {
      SLIPWAY_DISCOVERY: site.nodes,
      SLIPWAY_IDENTITY: identity,
      SLIPWAY_STATE_DIR: onNode(name, 'state'),
      SLIPWAY_CONFIG_DIR: onNode(name, 'config'),
      NODE_ROOT: onNode(name, ''),
      PATH: `${site.root}/bin:${PATH}`,
      ...{ PGHOST: postgres.folder, PGPORT: String(postgres.port), PGUSER: 'postgres' },
    });
  });
  await site.confirmed(agents.length);
  return { site, agents, ports, write, onNode };
}
