// Usage: bare-registry.ts PLAN. Accepts node reports without validating or storing them. Prints READY, then "STARTUP
// NAME ADDRESS HASH" or "PROVISIONED NAME" for each report of those types.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import {
  NodeRegistryServiceService,
  NodeReport,
  ReportType,
} from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { toDuration } from '../../../shared/grpc/time.ts';

export interface RegistryPlan {
  readonly port: number;
  /** Paths of PEM files, or undefined without TLS. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | undefined;
}

/** Same as discovery's report interval in the benchmarks. */
const paceMs = 3_600_000;

if (process.argv.length > 2) start(JSON.parse(process.argv[2] ?? ''));

function start({ port, tls }: RegistryPlan): void {
  process.stdin.resume().on('end', () => process.exit());
  const server = new Server();
  const response = { leaseTtl: toDuration(3 * paceMs), nextReportIn: toDuration(paceMs) };
  const hashes = new Map<string, string>();
  server.addService(NodeRegistryServiceService, {
    report: (
      { request }: { readonly request: { readonly report: Buffer; readonly certificate: Buffer } },
      callback: (error: null, reply: typeof response) => void,
    ) => {
      const { type, identity, host, port: at } = NodeReport.decode(request.report);
      if (type === ReportType.STARTUP)
        print(`STARTUP ${identity} ${host}:${at} ${hashOf(request.certificate)}`);
      if (type === ReportType.PROVISIONED) print(`PROVISIONED ${identity}`);
      callback(null, response);
    },
  });
  server.bindAsync(`127.0.0.1:${port}`, credentialsFor(tls), (error) => {
    if (error !== null) throw error;
    print('READY');
  });

  /** Caches the hash, because all nodes of a swarm share one certificate. */
  function hashOf(certificate: Buffer): string {
    const key = certificate.toString('latin1');
    const known = hashes.get(key) ?? createHash('sha256').update(certificate).digest('hex');
    if (certificate.length > 0) hashes.set(key, known);
    return certificate.length > 0 ? known : '';
  }
}

/** The served chain includes the root certificate, because nodes pin it. */
function credentialsFor(tls: RegistryPlan['tls']): ServerCredentials {
  if (tls === undefined) return ServerCredentials.createInsecure();
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((path) => readFileSync(path));
  if (ca === undefined || cert === undefined || key === undefined) throw new Error('a TLS file is missing');
  return ServerCredentials.createSsl(ca, [{ private_key: key, cert_chain: Buffer.concat([cert, ca]) }]);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
