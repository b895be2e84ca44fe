// Runs etcd and kube-apiserver on loopback, with RBAC and Pod Security admission. Without controllers or a kubelet,
// a workload gets no pods, a namespace gets no default service account, and nothing is garbage collected.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { makeAuthority, makeCertificate } from '../certificates.ts';
import { type JsonClient, jsonClient } from '../servers/json-client.ts';
import { isOnPath, type ServerProcess, startServer } from '../servers/server-process.ts';

const programs = ['etcd', 'kube-apiserver', 'kubectl', 'helm'];
const host = '127.0.0.1';

export const hasKubernetes: boolean = programs.every(isOnPath);
if (!hasKubernetes) process.stderr.write(`skipping the Kubernetes tests: install ${programs.join(', ')}\n`);

/** Requests and the kubeconfig authenticate as a cluster administrator. */
export interface ApiServer extends JsonClient {
  /** Also the issuer of service account tokens. */
  readonly url: string;
  readonly caFile: string;
  /** The path of a kubeconfig file. */
  readonly kubeconfig: string;
  /** A complete environment for helm and kubectl, which keeps them away from the user's clusters and caches. */
  readonly env: NodeJS.ProcessEnv;
  /** Restarts the server with a new key for service account tokens. The earlier keys stay in its key set. */
  rotateSigningKey(): Promise<void>;
  /** Stops both programs and deletes their files. It is idempotent. */
  stop(): Promise<void>;
}

/** Returns when the server is ready and has the namespace `default`. The caller must stop it. */
export async function startApiServer(): Promise<ApiServer> {
  const ports = await freePorts(['api', 'etcd', 'peer']);
  const home = mkdtempSync(join(tmpdir(), 'slipway-kubernetes-'));
  const url = `https://${host}:${ports.api}`;
  const etcdUrl = `http://${host}:${ports.etcd}`;
  const caFile = join(home, 'ca.pem');
  const token = randomUUID();
  const client = jsonClient(url, caFile, token);
  await writeCredentials(home, token);
  const kubeconfig = writeKubeconfig(home, url, token);
  let etcd: ServerProcess | undefined;
  let server: ServerProcess | undefined;

  async function startWithNewKey(): Promise<void> {
    await server?.stop();
    addSigningKey(home);
    server = await startServer('kube-apiserver', serverFlags(home, url, etcdUrl), {
      home,
      isReady: () => isReady(client),
    });
  }

  async function stop(): Promise<void> {
    await server?.stop();
    await etcd?.stop();
    rmSync(home, { recursive: true, force: true });
  }

  try {
    etcd = await startEtcd(home, etcdUrl, `http://${host}:${ports.peer}`);
    await startWithNewKey();
  } catch (error) {
    await stop();
    throw error;
  }
  const env = { PATH: process.env.PATH, HOME: home, KUBECONFIG: kubeconfig };
  return { ...client, url, caFile, kubeconfig, env, rotateSigningKey: startWithNewKey, stop };
}

function startEtcd(home: string, url: string, peerUrl: string): Promise<ServerProcess> {
  const flags = [
    `--data-dir=${join(home, 'etcd')}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
    '--unsafe-no-fsync',
  ];
  return startServer('etcd', flags, { home, isReady: async () => (await fetch(`${url}/health`)).ok });
}

function serverFlags(home: string, url: string, etcdUrl: string): string[] {
  return [
    `--etcd-servers=${etcdUrl}`,
    `--bind-address=${host}`,
    `--secure-port=${new URL(url).port}`,
    `--advertise-address=${host}`,
    // The reconciler rejects a loopback address.
    '--endpoint-reconciler-type=none',
    '--service-cluster-ip-range=192.0.2.0/24',
    `--tls-cert-file=${join(home, 'server.pem')}`,
    `--tls-private-key-file=${join(home, 'server.key')}`,
    `--token-auth-file=${join(home, 'tokens.csv')}`,
    '--authorization-mode=RBAC',
    '--enable-admission-plugins=PodSecurity',
    `--service-account-issuer=${url}`,
    `--service-account-jwks-uri=${url}/openid/v1/jwks`,
    `--service-account-signing-key-file=${join(home, 'signing.key')}`,
    `--service-account-key-file=${join(home, 'verification.pem')}`,
  ];
}

async function isReady(client: JsonClient): Promise<boolean> {
  await client.call('GET', '/readyz');
  const { status } = await client.request('GET', '/api/v1/namespaces/default');
  return status === 200;
}

async function writeCredentials(home: string, token: string): Promise<void> {
  const issuer = await makeAuthority({ name: 'Kubernetes CA' });
  const server = await makeCertificate({
    name: 'kube-apiserver',
    issuer,
    ips: [host],
    usages: ['serverAuth'],
  });
  writeFileSync(join(home, 'ca.pem'), issuer.certificatePem);
  writeFileSync(join(home, 'server.pem'), server.certificatePem);
  writeFileSync(join(home, 'server.key'), server.keyPem);
  writeFileSync(join(home, 'tokens.csv'), `${token},admin,admin,system:masters\n`);
}

function writeKubeconfig(home: string, url: string, token: string): string {
  const path = join(home, 'kubeconfig');
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': 'ca.pem' } }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    'current-context': 'test',
  };
  writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
  return path;
}

function addSigningKey(home: string): void {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(home, 'signing.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  appendFileSync(join(home, 'verification.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
}
