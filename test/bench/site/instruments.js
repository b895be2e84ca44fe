// Preloaded into the services and simulators of the `cost` benchmark. Counts their work, and serves the counts at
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

const counts = { reports: 0, messages: 0, handshakes: 0, signatures: 0, verifications: 0 };
/** The nodes whose last report was a routine check-in. */
const routine = new Set();
const grpcHeaderBytes = 5;
const service = /services\/(discovery|provisioner|mock-node)\/main\.js$/.exec(process.argv[1])?.[1];

if (service !== undefined && isMainThread) {
  countMessages();
  if (service === 'mock-node') await instrumentNodes();
  else countCryptography();
  serve();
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
      counts.messages++;
    }
    incomplete.set(stream, bytes);
  });
}

function countCryptography() {
  for (const api of [crypto, crypto.subtle]) observe(api, 'sign', () => counts.signatures++);
  for (const api of [crypto, crypto.subtle, crypto.X509Certificate.prototype])
    observe(api, 'verify', () => counts.verifications++);
  syncBuiltinESMExports();
  observe(TLSSocket.prototype, 'emit', (_, event) => event === 'secure' && counts.handshakes++);
}

async function instrumentNodes() {
  const generated = new URL(
    '../../shared/gen/slipway/discovery/v1/registry.js',
    pathToFileURL(process.argv[1]),
  );
  observe((await import(generated)).NodeReport, 'encode', (_, { identity, checkIn }) => {
    counts.reports++;
    if (checkIn?.routine) routine.add(identity);
    else routine.delete(identity);
  });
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
