// @ts-check
// Container health check: calls the gRPC health service on a local port, which needs no client certificate.
// Tries TLS first, then plaintext. Usage: node health.js PORT. Exits with 0 if the status is SERVING.
// It uses no gRPC library, because the images have that only inside their bundles.

import { once } from 'node:events';
import { connect } from 'node:http2';
import { buffer } from 'node:stream/consumers';

const port = process.argv[2] ?? '';
const timeoutMs = 2_000;

// A gRPC message follows a flag byte and its four-byte length. The request is empty, and the reply has status = 1.
const request = Buffer.from([0, 0, 0, 0, 0]);
const serving = Buffer.from([0, 0, 0, 0, 2, 8, 1]);

try {
  const reply = await check('https').catch(() => check('http'));
  process.exitCode = reply.equals(serving) ? 0 : 1;
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 1;
}

/**
 * @param {'https' | 'http'} scheme
 * @returns {Promise<Buffer>}
 */
async function check(scheme) {
  const session = connect(`${scheme}://127.0.0.1:${port}`, {
    rejectUnauthorized: false,
    servername: 'localhost',
  });
  // The stream fails with the same error.
  session.on('error', () => {});
  try {
    const headers = {
      ':method': 'POST',
      ':path': '/grpc.health.v1.Health/Check',
      'content-type': 'application/grpc',
      te: 'trailers',
    };
    const stream = session.request(headers, { signal: AbortSignal.timeout(timeoutMs) });
    stream.end(request);
    await once(stream, 'response');
    return await buffer(stream);
  } finally {
    session.destroy();
  }
}
