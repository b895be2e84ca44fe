// Usage: floor-discovery.ts PLAN. Holds call-home streams and relays tunnels with grpc-js alone. It verifies each boot's
// node key, each stream's nonce and each report, but has no leases, limits or validation. Prints READY, and later the
// number of reports for each line of input.

import { hash, type KeyObject, randomBytes, X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerWritableStream } from '@grpc/grpc-js';
import { NodeStream, type Tunnel } from '../../../services/discovery/call-home/node-stream.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import {
  type CallHomeRequest,
  type CallHomeServiceServer,
  CallHomeServiceService,
  type NodeTunnelServiceServer,
  NodeTunnelServiceService,
  type OpenTunnelRequest,
} from '../../../shared/gen/slipway/discovery/v1/call_home.ts';
import {
  NodeReport,
  type ReportRequest,
  ReportType,
} from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { verifyNodeKey } from '../../../shared/trust/node-key.ts';
import { verifyReport, verifyStreamProof } from '../../../shared/trust/report-envelope.ts';
import { type FloorEvent, floorService, startFloor } from '../site/floor.ts';

/** Discovery's defaults. */
/** As in a site from `slipway init`. */
const heartbeatMs = 45_000;
const reportIntervalMs = 10_000;
const checkInIntervalMs = 300_000;
const maxReportsPerSecond = 500;

const { ports, ca, cert, key } = startFloor('discovery');
const streams = new Map<string, NodeStream>();
let watcher: ServerWritableStream<object, FloorEvent> | undefined;
let reports = 0;

const callHome: CallHomeServiceServer['callHome'] = (call) => {
  const nonce = randomBytes(32);
  const stream = new NodeStream(
    {
      sendFrame: (value) => call.write({ message: { $case: 'frame', value } }),
      sendHeartbeat: (number) => call.write({ message: { $case: 'heartbeat', value: { number } } }),
      dismiss: () => call.end(),
      abort: () => call.end(),
    },
    systemClock,
    heartbeatMs,
  );
  let boot: { readonly key: KeyObject; readonly certificateSha256: string } | undefined;
  let intervalMs = 0;
  const onReport = (request: ReportRequest, nonceSignature?: Buffer) => {
    const { type, identity, nodeKey } = NodeReport.decode(request.report);
    boot ??= {
      key: new X509Certificate(request.certificate).publicKey,
      certificateSha256: hash('sha256', request.certificate),
    };
    const { key: bootKey, certificateSha256 } = boot;
    verifyReport(request, { get: () => bootKey });
    if (nonceSignature && nodeKey) {
      verifyStreamProof({ nonce, signature: nonceSignature }, request.report, bootKey);
      verifyNodeKey(nodeKey, { identity, certificateSha256 });
      streams.set(identity, stream);
    }
    reports++;
    const backoffMs = type === ReportType.PROVISIONED ? Math.min(2 * intervalMs, checkInIntervalMs) : 0;
    intervalMs = Math.max(backoffMs, reportIntervalMs, (1000 * streams.size) / maxReportsPerSecond);
    const nextReportIn = toDuration(intervalMs);
    call.write({ message: { $case: 'accepted', value: { held: true, nextReportIn } } });
    watcher?.write({ type, identity, certificateSha256 });
  };
  call.on('data', ({ message }: CallHomeRequest) => {
    if (message?.$case === 'frame') stream.receive(message.value);
    if (message?.$case === 'heartbeat') stream.receiveEcho(message.value.number);
    if (message?.$case === 'report') onReport(message.value);
    if (message?.$case === 'hello' && message.value.report)
      onReport(message.value.report, message.value.nonceSignature);
  });
  call.on('end', () => {
    stream.closeTunnels();
    call.end();
  });
  call.write({
    message: { $case: 'challenge', value: { nonce, heartbeatInterval: toDuration(heartbeatMs) } },
  });
};

const tunnels: NodeTunnelServiceServer = {
  openTunnel: (call) => {
    let tunnel: Tunnel | undefined;
    const peer = {
      send: (frame: Parameters<Tunnel['send']>[0]) => call.write({ frame }),
      close: () => call.end(),
    };
    call.on('data', ({ message }: OpenTunnelRequest) => {
      if (message?.$case === 'target') tunnel = streams.get(message.value.identity)?.open(peer);
      if (message?.$case === 'frame') tunnel?.send(message.value);
    });
    call.on('end', () => {
      tunnel?.close();
      call.end();
    });
  },
  callInNodes: (_call, callback) =>
    callback(null, { connected: [], expected: [], waiting: [], capacity: undefined }),
  releaseStream: (_call, callback) => callback(null, {}),
};

const nodes = new Server();
nodes.addService(CallHomeServiceService, { callHome });
const consumers = new Server();
consumers.addService(NodeTunnelServiceService, tunnels);
consumers.addService(floorService, {
  watch: (call: typeof watcher) => {
    watcher = call;
    call?.sendMetadata(call.metadata);
  },
  bind: tunnels.releaseStream,
});
// The chain includes the root certificate, because nodes pin it.
const pairs = [{ private_key: key, cert_chain: Buffer.concat([cert, ca]) }];
const listen = (server: Server, port: number, checksClients: boolean) =>
  promisify(server.bindAsync.bind(server))(
    `127.0.0.1:${port}`,
    ServerCredentials.createSsl(ca, pairs, checksClients),
  );
await listen(nodes, ports.nodes, false);
await listen(consumers, ports.discovery, true);
setInterval(() => {
  for (const stream of streams.values()) stream.tick();
}, 1000);
process.stdin.on('data', () => process.stdout.write(`${reports}\n`));
process.stdout.write('READY\n');
