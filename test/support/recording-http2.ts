// An HTTP/2 server with TLS that records the calls it receives, and answers each with 404.

import { createSecureServer, type SecureServerOptions } from 'node:http2';

const standardHeader = /^(:.*|te|content-type|user-agent|grpc-timeout|(grpc-)?accept-encoding)$/;

/** The only call that a node makes to a server that it has not verified. The body is an empty gRPC message. */
export const statementsCall = {
  path: '/slipway.discovery.v1.CaStatementService/GetCaStatements',
  headers: [] as string[],
  body: '0000000000',
};

/** `distinctCalls` includes unfinished calls, with the names of their metadata and their body in hex. */
export function recordingHttp2(options: SecureServerOptions) {
  const calls: (typeof statementsCall)[] = [];
  const server = createSecureServer(options, (request, response) => {
    const headers = Object.keys(request.headers).filter((name) => !standardHeader.test(name));
    const call = { path: request.url, headers, body: '' };
    calls.push(call);
    request.on('data', (data) => {
      call.body += data.toString('hex');
    });
    request.on('end', () => response.writeHead(404).end());
  });
  const distinctCalls = () => [...new Map(calls.map((call) => [JSON.stringify(call), call])).values()];
  return { server, distinctCalls };
}
