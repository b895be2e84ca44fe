// Preloaded into the services and simulators of `cost` and `site`. Counts their work, and serves the counts at
// TMPDIR/PID.sock. It uses only Node.js and the generated code, so it also works in a released build.

import crypto from 'node:crypto';
import { createServer } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { isMainThread } from 'node:worker_threads';

const counts = {};
/** The nodes whose last report was a routine check-in. */
const routine = new Set();
const grpcHeaderBytes = 5;
const service = /services\/(discovery|provisioner|mock-node)\/main\.js$/.exec(process.argv[1])?.[1];

const countsServices = process.env.BENCH_SCOPE === 'all';
const isInstrumented = service === 'mock-node' || (service !== undefined && countsServices);

if (isInstrumented && isMainThread) {
  if (countsServices) countMessages();
  if (service === 'mock-node') await instrumentNodes();
  else countCryptography();
  serve();
  if (service === 'mock-node') await runUnbundled();
}

/** The bundle has a private copy of the generated code, which cannot be observed. Only the services are timed. */
async function runUnbundled() {
  const main = pathToFileURL(process.argv[1]);
  // Node.js loads neither the launcher's preload nor the entry point while this one is pending.
  await import(process.execArgv[process.execArgv.indexOf('--import') + 1]);
  const { runMockNode } = await import(new URL('program.js', main));
  await runMockNode(process);
  await new Promise(() => {});
}

function observe(object, method, observer) {
  object[method] = new Proxy(object[method], {
    apply: (original, self, args) => {
      observer(self, ...args);
      return Reflect.apply(original, self, args);
    },
  });
}

/** Counts received gRPC messages. A tunnelled message counts once itself, and its frames count on each hop. */
function countMessages() {
  const incomplete = new WeakMap();
  observe(Readable.prototype, 'push', (stream, chunk) => {
    if (!chunk || !stream.constructor.name.endsWith('Http2Stream')) return;
    let bytes = incomplete.get(stream)?.length > 0 ? Buffer.concat([incomplete.get(stream), chunk]) : chunk;
    while (bytes.length >= grpcHeaderBytes && bytes.length >= grpcHeaderBytes + bytes.readUInt32BE(1)) {
      bytes = bytes.subarray(grpcHeaderBytes + bytes.readUInt32BE(1));
      count('messages');
    }
    incomplete.set(stream, bytes);
  });
}

function countCryptography() {
  for (const api of [crypto, crypto.subtle]) observe(api, 'sign', () => count('signatures'));
  for (const api of [crypto, crypto.subtle, crypto.X509Certificate.prototype])
    observe(api, 'verify', () => count('verifications'));
  syncBuiltinESMExports();
  observe(TLSSocket.prototype, 'emit', (_, event) => event === 'secure' && count('handshakes'));
}

function count(name, kind) {
  counts[name] = (counts[name] ?? 0) + 1;
  if (kind !== undefined) count(`${name}.${kind}`);
}

function kindOf({ type, sequence, checkIn }, ReportType) {
  if (type === ReportType.ALIVE) return 'alive';
  if (type === ReportType.SHUTDOWN) return 'stopping';
  if (type !== ReportType.PROVISIONED) return 'first';
  if (Number(sequence) === 1) return 'confirmation';
  return checkIn?.routine ? 'checkIn' : 'repeat';
}

function importGenerated(name) {
  return import(new URL(`../../shared/gen/slipway/discovery/v1/${name}.js`, pathToFileURL(process.argv[1])));
}

async function instrumentNodes() {
  const { NodeReport, ReportType } = await importGenerated('registry');
  const { Heartbeat, Hello } = await importGenerated('call_home');
  observe(NodeReport, 'encode', (_, report) => {
    count('reports', kindOf(report, ReportType));
    if (report.checkIn?.routine) routine.add(report.identity);
    else routine.delete(report.identity);
  });
  // Each stream has its own connection.
  observe(Hello, 'encode', (_, { report, repeated }) =>
    count('connections', repeated ? 'restored' : kindOf(NodeReport.decode(report.report), ReportType)),
  );
  observe(Heartbeat, 'encode', (_, { number }) => count('heartbeats', number === 0 ? 'keepalive' : 'echo'));
  // An agent times its repeats by the monotonic clock.
  const [monotonic, speed] = [performance.now.bind(performance), Number(process.env.BENCH_SPEED)];
  performance.now = () => speed * monotonic();
}

/** A request's path is the number of milliseconds by which to advance the wall clock. */
function serve() {
  const now = Date.now;
  let offsetMs = 0;
  Date.now = () => now() + offsetMs;
  createServer((request, response) => {
    offsetMs += Number(request.url.slice(1));
    response.end(JSON.stringify({ counts, routineNodes: routine.size }));
  })
    .listen(join(tmpdir(), `${process.pid}.sock`))
    .unref();
}
