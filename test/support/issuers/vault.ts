// Issues ES384 identity tokens from a real Vault server, with the nested claim of AWS STS.

import { randomUUID } from 'node:crypto';
import { type JsonClient, jsonClient } from '../servers/json-client.ts';
import { startVaultServer, type VaultServer } from '../servers/vault.ts';
import type { JwtIssuer } from './issuer.ts';

const oidc = '/v1/identity/oidc';
const key = 'machines';
const account = '123456789012';

export interface VaultIssuer extends JwtIssuer {
  /** @param lifetimeSeconds from 1 to 86,400. Default: 300 */
  mint(machineName: string, audience: string, lifetimeSeconds?: number): Promise<string>;
}

/**
 * Starts an issuer whose tokens have the machine's name as the instance ID. All machines share `sub`, as they share
 * a role on AWS. Sample claims:
 *
 * ```json
 * {
 *   "iss": "https://127.0.0.1:20200/v1/identity/oidc", "sub": "UUID", "aud": "AUDIENCE",
 *   "iat": 1798887600, "exp": 1798887900, "namespace": "root",
 *   "https://sts.amazonaws.com/": {
 *     "aws_account": "123456789012",
 *     "ec2_source_instance_arn": "arn:aws:ec2:eu-west-1:123456789012:instance/MACHINE"
 *   }
 * }
 * ```
 */
export async function startVaultIssuer(): Promise<VaultIssuer> {
  const server = await startVaultServer();
  await server.call('POST', `${oidc}/config`, { issuer: server.url });
  await server.call('POST', `${oidc}/key/${key}`, { algorithm: 'ES384', allowed_client_ids: ['*'] });
  // Vault publishes only the keys that a role uses.
  await server.call('POST', `${oidc}/role/publish`, { key });
  const entity = await logInAsEntity(server);
  return {
    issuer: `${server.url}${oidc}`,
    jwksUrl: `${server.url}${oidc}/.well-known/keys`,
    caFile: server.caFile,
    async mint(machineName, audience, lifetimeSeconds = 300) {
      // A role fixes the audience and the lifetime, so each token has its own.
      const role = randomUUID();
      // Indented, because Vault reads "}}" as the end of a placeholder.
      const template = JSON.stringify(claimsOf(machineName), undefined, 2);
      await server.call('POST', `${oidc}/role/${role}`, {
        key,
        template,
        client_id: audience,
        ttl: lifetimeSeconds,
      });
      const reply = await entity.call<{ data: { token: string } }>('GET', `${oidc}/token/${role}`);
      return reply.data.token;
    },
    async rotate() {
      // Vault publishes its next key in advance, so only the second rotation reaches an unknown one.
      await server.call('POST', `${oidc}/key/${key}/rotate`, {});
      await server.call('POST', `${oidc}/key/${key}/rotate`, {});
    },
    stop: server.stop,
  };
}

function claimsOf(machineName: string): object {
  const arn = `arn:aws:ec2:eu-west-1:${account}:instance/${machineName}`;
  return { 'https://sts.amazonaws.com/': { aws_account: account, ec2_source_instance_arn: arn } };
}

/** An identity token describes an entity, and the root token has none. */
async function logInAsEntity(server: VaultServer): Promise<JsonClient> {
  const policy = 'path "identity/oidc/token/*" { capabilities = ["read"] }';
  await server.call('PUT', '/v1/sys/policies/acl/mint', { policy });
  await server.call('POST', '/v1/auth/token/roles/machine', { allowed_entity_aliases: ['machine'] });
  const reply = await server.call<{ auth: { client_token: string } }>(
    'POST',
    '/v1/auth/token/create/machine',
    {
      entity_alias: 'machine',
      policies: ['mint'],
    },
  );
  return jsonClient(server.url, server.caFile, reply.auth.client_token);
}
