// Servers that impersonate discovery and record all data that they receive.

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { issueCertificate } from '../../../shared/trust/issue-certificate.ts';
import { makeAuthority, makeCertificate, type TestCertificate } from '../../support/certificates.ts';
import { readCertFile } from '../../support/e2e/raw-reports.ts';
import { recordingHttp2, type statementsCall } from '../../support/recording-http2.ts';
import { listen } from './servers.ts';

/** The server's TLS settings. The chain starts with the leaf certificate. */
interface ServerTls {
  readonly chainPem: string;
  readonly keyPem: string;
  /** The highest TLS version to accept. */
  readonly maxVersion?: 'TLSv1.2';
}

export class FalseDiscovery {
  readonly seen = { connections: 0 };
  /** The distinct calls that a TLS server has received. */
  calls: () => (typeof statementsCall)[] = () => [];
  readonly #read: Buffer[] = [];
  readonly #port: number;

  private constructor(port: number) {
    this.#port = port;
  }

  /** Starts a TLS server with the given certificates. */
  static async withTls(port: number, { chainPem, keyPem, maxVersion }: ServerTls): Promise<FalseDiscovery> {
    const started = new FalseDiscovery(port);
    const options = { cert: chainPem, key: keyPem, ...(maxVersion && { maxVersion }) };
    const { server, distinctCalls } = recordingHttp2(options);
    started.calls = distinctCalls;
    server.on('tlsClientError', () => {});
    return started.#listen((socket) => server.emit('connection', socket));
  }

  /** Starts a plaintext HTTP/2 server. */
  static plain(port: number): Promise<FalseDiscovery> {
    const started = new FalseDiscovery(port);
    const emptySettings = Buffer.from('000000040000000000', 'hex');
    return started.#listen((socket) => {
      started.#record(socket);
      socket.write(emptySettings);
    });
  }

  /** All data that a plaintext server has received. */
  get read(): Buffer {
    return Buffer.concat(this.#read);
  }

  async #listen(connected: (socket: Socket) => void): Promise<FalseDiscovery> {
    await listen({ host: '127.0.0.1', port: this.#port }, {}, (socket) => {
      this.seen.connections++;
      connected(socket);
    });
    return this;
  }

  #record(socket: Socket): void {
    socket.on('data', (bytes: Buffer) => this.#read.push(bytes));
    socket.on('error', () => socket.destroy());
    onTestFinished(() => void socket.destroy());
  }
}

const dayMs = 86_400_000;
const asDiscovery = { uris: ['slipway:role:discovery'], dns: ['localhost'], ips: ['127.0.0.1'] };
const usages = ['serverAuth', 'clientAuth'] as const;

/** Returns the site's real certificate with that name, followed by the CA certificate. */
export function ofSite(stack: Stack, name: string): ServerTls {
  return {
    chainPem: `${readCertFile(stack, `${name}.pem`)}${readCertFile(stack, 'ca.pem')}`,
    keyPem: String(readCertFile(stack, `${name}-key.pem`)),
  };
}

/** Returns a well-formed discovery certificate from another CA. */
export async function ofAnotherCa(): Promise<ServerTls> {
  const authority = await makeAuthority({ name: 'another CA' });
  const own = await makeCertificate({ issuer: authority, usages, ...asDiscovery });
  return chain(own, authority.certificatePem);
}

/** Returns a certificate from a CA that only shares the site CA's name, followed by the real CA certificate. */
export async function ofFalseCa(stack: Stack): Promise<ServerTls> {
  const caPem = String(readCertFile(stack, 'ca.pem'));
  const name = new X509Certificate(caPem).subject.replace(/^CN=/, '');
  const authority = await makeAuthority({ name, keyIds: false });
  const own = await makeCertificate({ issuer: authority, keyIds: false, usages, ...asDiscovery });
  return chain(own, caPem);
}

/** Returns a discovery certificate from the site's CA that expired an hour ago. */
export async function expired(stack: Stack): Promise<ServerTls> {
  const caPem = String(readCertFile(stack, 'ca.pem'));
  const own = await issueCertificate(
    {
      commonName: 'discovery',
      notBefore: new Date(Date.now() - dayMs),
      notAfter: new Date(Date.now() - dayMs / 24),
      usages,
      ...asDiscovery,
    },
    { certificatePem: caPem, keyPem: String(readCertFile(stack, 'ca-key.pem')) },
  );
  return chain(own, caPem);
}

function chain(
  { certificatePem, keyPem }: Pick<TestCertificate, 'certificatePem' | 'keyPem'>,
  caPem: string,
) {
  return { chainPem: `${certificatePem}${caPem}`, keyPem };
}
