// Runs the system's nginx on loopback for one test, as a TLS reverse proxy with default settings.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { testFolder } from '../support/fakes/fake-terminal.ts';

/** The program's path, or undefined if it is not installed. */
export const nginx: string | undefined = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin']
  .map((folder) => join(folder, 'nginx'))
  .find(existsSync);

/**
 * @param certificate the path of a server certificate, without `.pem`
 * @param locations the directives of the server block
 */
export async function startNginx(port: number, certificate: string, locations: string): Promise<void> {
  const folder = testFolder();
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; error_log stderr emerg;
    events {}
    http {
      access_log off; ${temporary.join(' ')}
      server {
        listen 127.0.0.1:${port} ssl http2;
        ssl_certificate ${certificate}.pem;
        ssl_certificate_key ${certificate}-key.pem;
        ${locations}
      }
    }`,
  );
  const child = spawn(nginx ?? 'nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(child, 'close');
  onTestFinished(async () => {
    child.kill();
    await exited;
  });
  // nginx writes the file after it has opened its listeners.
  await expect.poll(() => existsSync(join(folder, 'nginx.pid'))).toBe(true);
}
