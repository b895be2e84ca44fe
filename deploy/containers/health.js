// Container health check: calls the gRPC health service on a local port, which needs no client certificate.
// Tries TLS first, then plaintext. Usage: node health.js PORT. Exits with 0 if the status is SERVING.

import { Client, credentials } from '@grpc/grpc-js';

const port = process.argv[2] ?? '';
const serving = 1;

const encrypted = credentials.createSsl(null, null, null, { rejectUnauthorized: false });
const plain = credentials.createInsecure();

try {
  const status = await checkHealth(encrypted).catch(() => checkHealth(plain));
  process.exitCode = status === serving ? 0 : 1;
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

// No protobuf library is needed: the request is empty, and the second byte of the response is the status.
function checkHealth(channelCredentials) {
  const client = new Client(`127.0.0.1:${port}`, channelCredentials, {
    'grpc.enable_http_proxy': 0,
    // Node.js 26 refuses an IP address as the TLS server name.
    'grpc.ssl_target_name_override': 'localhost',
  });
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      '/grpc.health.v1.Health/Check',
      () => Buffer.alloc(0),
      (reply) => reply[1],
      {},
      { deadline: Date.now() + 2_000 },
      (error, status) => (error === null ? resolve(status) : reject(error)),
    );
  }).finally(() => client.close());
}
