// Issues RS256 service account tokens from a real kube-apiserver.

import { type ApiServer, startApiServer } from '../kubernetes/api-server.ts';
import type { JwtIssuer } from './issuer.ts';

const accounts = '/api/v1/namespaces/default/serviceaccounts';
const account = 'machine';

/**
 * Starts an issuer whose tokens are bound to a Node with the machine's name, which must be a lower case DNS name.
 * They last ten minutes, the server's minimum. The server is down for some seconds during `rotate`. Sample claims:
 *
 * ```json
 * {
 *   "iss": "https://127.0.0.1:20443", "sub": "system:serviceaccount:default:machine", "aud": ["AUDIENCE"],
 *   "iat": 1798887600, "nbf": 1798887600, "exp": 1798888200, "jti": "UUID",
 *   "kubernetes.io": {
 *     "namespace": "default",
 *     "node": { "name": "MACHINE", "uid": "UUID" },
 *     "serviceaccount": { "name": "machine", "uid": "UUID" }
 *   }
 * }
 * ```
 */
export async function startKubernetesIssuer(): Promise<JwtIssuer> {
  const server = await startApiServer();
  await server.call('POST', '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'public-key-set' },
    roleRef: { kind: 'ClusterRole', name: 'system:service-account-issuer-discovery' },
    subjects: [{ kind: 'Group', name: 'system:unauthenticated' }],
  });
  await server.call('POST', accounts, { metadata: { name: account } });
  return {
    issuer: server.url,
    jwksUrl: `${server.url}/openid/v1/jwks`,
    caFile: server.caFile,
    mint: (machineName, audience) => mint(server, machineName, audience),
    rotate: server.rotateSigningKey,
    stop: server.stop,
  };
}

async function mint(server: ApiServer, name: string, audience: string): Promise<string> {
  const node = await server.request('POST', '/api/v1/nodes', { metadata: { name } });
  const exists = node.status === 201 || node.status === 409;
  if (!exists) throw new Error(`cannot create the Node ${name}: ${JSON.stringify(node.body)}`);
  const boundObjectRef = { apiVersion: 'v1', kind: 'Node', name };
  const reply = await server.call<{ status: { token: string } }>('POST', `${accounts}/${account}/token`, {
    spec: { audiences: [audience], expirationSeconds: 600, boundObjectRef },
  });
  return reply.status.token;
}
