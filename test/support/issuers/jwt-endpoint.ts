// Serves one machine's JWTs on loopback, as a cloud does for its machines.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

export type Mint = (audience: string) => Promise<string>;

export const outage: Mint = () => Promise.reject(new Error('the issuer is down'));

export class JwtEndpoint {
  /** A rejection becomes the status 503. */
  mint: Mint;
  requests = 0;
  readonly issued: string[] = [];
  readonly #server = createServer(({ url = '' }, response) => {
    this.requests += 1;
    this.mint(url.slice(1)).then(
      (jwt) => {
        this.issued.push(jwt);
        response.end(jwt);
      },
      () => response.writeHead(503).end(),
    );
  });

  private constructor(mint: Mint) {
    this.mint = mint;
  }

  /** The server ends with the test's process. */
  static async start(mint: Mint): Promise<JwtEndpoint> {
    const endpoint = new JwtEndpoint(mint);
    await once(endpoint.#server.listen(0, '127.0.0.1').unref(), 'listening');
    return endpoint;
  }

  /** The value for the agent's join_command. */
  get command(): string {
    const { port } = this.#server.address() as AddressInfo;
    return `curl -fsS --noproxy '*' "http://127.0.0.1:${port}/$SLIPWAY_JOIN_AUDIENCE"`;
  }
}
