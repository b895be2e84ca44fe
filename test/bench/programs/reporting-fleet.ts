// Usage: reporting-fleet.ts PLAN. Simulates nodes that only report, with one connection per report. Prints READY.
// After the input line BEGIN, prints report counts as JSON once a second. MARK resets the count of accepted nodes.

import { randomUUID, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { createInterface } from 'node:readline';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { createServer as createTlsServer } from 'node:tls';
import { readNodeSecrets } from '../../../services/mock-node/boot/credential-files.ts';
import { identityOf, loopbackHost } from '../../../services/mock-node/swarm/names.ts';
import { type BootCertificate, newBootCertificate } from '../../../shared/agent/reports/boot-certificate.ts';
import type { Registry } from '../../../shared/agent/reports/report.ts';
import { Reporter } from '../../../shared/agent/reports/reporter.ts';
import { type Clock, systemClock } from '../../../shared/async/clock.ts';
import { newBootId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { useGroups } from '../../../shared/tls/groups.ts';
import { FleetClock } from '../overload/fleet-clock.ts';
import { Http2Registry } from '../overload/http2-registry.ts';
import { ReportCounter } from '../overload/report-counter.ts';

export interface FleetPlan {
  /** host:port of discovery's node listener. */
  readonly discovery: string;
  /** Zero-based index of this process's first node within the fleet, and its number of nodes. */
  readonly first: number;
  readonly nodes: number;
  readonly tls: boolean;
  /** TLS key exchange groups, as in discovery's `tls.groups`. */
  readonly groups: readonly string[];
  /** The provisioning token file, if the nodes use one. */
  readonly tokenFile: string | undefined;
  /** Discovery's CA certificate file, or undefined without TLS. */
  readonly caFile: string | undefined;
  /** Port on which to accept connections to nodes without ever replying. Undefined if another process listens on it. */
  readonly listen: number | undefined;
  readonly port: number;
}

/** Number of nodes started before yielding to the event loop. */
const startBatchSize = 20;

const everyMs = 1_000;

if (process.argv.length > 2) await start(JSON.parse(process.argv[2] ?? ''));

async function start(plan: FleetPlan): Promise<void> {
  useGroups(plan.groups);
  const { nodes, tls, tokenFile, listen } = plan;
  const secrets = await readNodeSecrets({ tokenFile, secretFile: undefined }, systemClock, silentLogger());
  const token = await secrets.tokenFile?.current();
  const certificate = tls ? await newBootCertificate('fleet', Date.now()) : undefined;
  if (listen !== undefined) silentServer(certificate).listen(listen, '0.0.0.0');
  const time = new FleetClock();
  const counter = new ReportCounter();
  const ca = plan.caFile && readFileSync(plan.caFile, 'utf8');
  const discovery = new Http2Registry(plan.discovery, ca, time.clock);

  createInterface({ input: process.stdin })
    .on('close', () => process.exit())
    .on('line', (line) => {
      if (line === 'MARK') counter.resetAcceptedNodes();
      else void begin();
    });
  process.stdout.write('READY\n');

  async function begin(): Promise<void> {
    void time.run();
    setInterval(() => process.stdout.write(`${JSON.stringify(counter.take(time.take()))}\n`), everyMs);
    for (let index = 0; index < nodes; index++) {
      const registry = discovery.forBoot({ certificate, token: token?.text });
      reporterOf(plan, plan.first + index, counter.counting(registry, index), time.clock).start();
      if (index % startBatchSize === 0) await yieldToEventLoop();
    }
  }
}

/** Creates a server that accepts connections and never replies. */
function silentServer(certificate: BootCertificate | undefined): Server {
  if (certificate === undefined) return createServer();
  const { der, key } = certificate;
  return createTlsServer({
    cert: new X509Certificate(der).toString(),
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    ALPNProtocols: ['h2'],
  });
}

function reporterOf({ port }: FleetPlan, index: number, registry: Registry, clock: Clock): Reporter {
  const identity = identityOf('node.swarm.local', index);
  if (identity === undefined) throw new Error(`invalid identity for node ${index}`);
  return new Reporter({
    registry,
    facts: { identity, bootId: newBootId(), version: '1.0.0', host: loopbackHost(index), port },
    provisioned: undefined,
    upgraded: false,
    newEventId: randomUUID,
    clock,
    random: Math.random,
    log: silentLogger(),
  });
}
