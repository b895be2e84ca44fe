// Checks that each node's key and server token match, without using the services' code.

import { readFileSync } from 'node:fs';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { isSignedBy, openCompactToken, publicKeyOf } from './compact-tokens.ts';
import { filesOfNodes } from './node-files.ts';

export interface NodeCredentials {
  readonly identity: string;
  /** Hex. */
  readonly seed: string;
  /** The token's ID. */
  readonly jti: string;
  /** Empty if the credentials are valid. */
  readonly problem: string;
}

/** Returns each node's credentials, in node order. Expects tokens to be signed by the stack's own key. */
export function credentialsOf(stack: Stack): NodeCredentials[] {
  const signer = readFileSync(stack.trust?.verificationKey ?? '', 'utf8').trim();
  return filesOfNodes(stack).map((node) => {
    const { identity } = node;
    if (!node.has('server.seed') || !node.has('server.jwt')) {
      return { identity, seed: '', jti: '', problem: 'the key or the token is missing' };
    }
    const seed = node.read('server.seed');
    const token = openCompactToken(node.read('server.jwt'));
    const { claims } = token;
    const matches = claims.public_key === publicKeyOf(seed) && claims.identity === identity;
    const problem = matches ? '' : 'the token is for a different key or identity';
    return {
      identity,
      seed,
      jti: String(claims.jti),
      problem: isSignedBy(token, signer) ? problem : 'the token signature is invalid',
    };
  });
}

/** Returns one message for each missing, invalid or shared key or token. */
export function credentialProblems(stack: Stack): string[] {
  const credentials = credentialsOf(stack);
  const shared = (value: 'seed' | 'jti') =>
    new Set(credentials.map((each) => each[value])).size < credentials.length
      ? [`nodes share a ${value}`]
      : [];
  return [
    ...credentials
      .filter(({ problem }) => problem !== '')
      .map(({ identity, problem }) => `${identity}: ${problem}`),
    ...shared('seed'),
    ...shared('jti'),
  ];
}
