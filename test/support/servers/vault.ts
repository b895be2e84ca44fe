// Runs a Vault development server on loopback, with TLS and the root token "root".

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { type JsonClient, jsonClient } from './json-client.ts';
import { isOnPath, startServer } from './server-process.ts';

const rootToken = 'root';

export const hasVault: boolean = isOnPath('vault');

export interface VaultServer extends JsonClient {
  readonly url: string;
  readonly caFile: string;
  /** Runs `vault` with the space-separated arguments, and returns its output. */
  run(line: string): string;
  /** Stops the server and deletes its files. It is idempotent. */
  stop(): Promise<void>;
}

/** The caller must stop the server. */
export async function startVaultServer(): Promise<VaultServer> {
  const { port } = await freePorts(['port']);
  const home = mkdtempSync(join(tmpdir(), 'slipway-vault-'));
  const address = `127.0.0.1:${port}`;
  const url = `https://${address}`;
  const caFile = join(home, 'vault-ca.pem');
  const flags = [
    '-dev-tls',
    `-dev-tls-cert-dir=${home}`,
    `-dev-root-token-id=${rootToken}`,
    `-dev-listen-address=${address}`,
  ];
  const server = await startServer('vault', ['server', '-log-level=warn', ...flags], {
    home,
    isReady: async (output) => output.includes('Root Token'),
  });
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    VAULT_ADDR: url,
    VAULT_CACERT: caFile,
    VAULT_TOKEN: rootToken,
  };
  return {
    ...jsonClient(url, caFile, rootToken),
    url,
    caFile,
    run: (line) => execFileSync('vault', line.split(' '), { env, encoding: 'utf8' }),
    async stop() {
      await server.stop();
      rmSync(home, { recursive: true, force: true });
    },
  };
}
