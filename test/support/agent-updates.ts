// Makes the calls with which a provisioner delivers new credentials to an agent.

import { createPublicKey, randomBytes, webcrypto } from 'node:crypto';
import type { Agent } from '../../shared/agent/core/agent.ts';
import type { Call } from '../../shared/agent/core/call.ts';
import type { Configuration } from '../../shared/agent/core/configuration.ts';
import { type NewCsr, newCsr } from '../../shared/agent/core/own-keys.ts';
import { agentConfiguration } from './agent-configurations.ts';
import { makeAuthority, makeCertificate } from './certificates.ts';

/** Generates ECDSA keys only, because RSA is too slow for tests that make hundreds. */
export const quickCsr: NewCsr = (subject, signal) => newCsr(subject, signal, 'ec');

const authority = makeAuthority();
const certificates = new Map<string, string>();
const unset = { country: '', province: '', locality: '', organization: '', organizationalUnit: '' };

/** Returns the call as an enrolling site sends it. Without `update`, it provisions the node. */
export function boundCall(call: Call, update?: 'update' | 'renewal'): Call {
  return { ...call, caller: { ...call.caller, enrolment: 'bound', update } };
}

/** Returns an unsigned server token. */
function serverToken(claims: object): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${part({ alg: 'EdDSA' })}.${part(claims)}.AA`;
}

async function certify(publicKeyPem: string): Promise<string> {
  const der = createPublicKey(publicKeyPem).export({ format: 'der', type: 'spki' });
  const curve = { name: 'ECDSA', namedCurve: 'P-256' };
  const publicKey = await webcrypto.subtle.importKey('spki', der, curve, true, ['verify']);
  const issuer = await authority;
  const { certificatePem } = await makeCertificate({ issuer, keys: { ...issuer.keys, publicKey } });
  certificates.set(publicKeyPem, certificatePem);
  return certificatePem;
}

/** Has the agent generate both of its keys, and returns a configuration with credentials for them. */
export async function withNewCredentials(
  agent: Agent,
  call: Call,
  changes: Partial<Configuration> = {},
  claims: object = {},
): Promise<Configuration> {
  const seed = await agent.generateEd25519Key(call, randomBytes(32));
  const { publicKeyPem } = await agent.generateCsr(call, { ...unset, commonName: call.caller.identity });
  const certificatePem = certificates.get(publicKeyPem) ?? (await certify(publicKeyPem));
  return agentConfiguration({
    digest: randomBytes(32).toString('hex'),
    configurationJson: '{}',
    serverJwt: serverToken({ public_key: seed.publicKey.toString('hex'), ...claims }),
    certificatePem,
    ...changes,
  });
}

/** Commits a configuration with new credentials, and has the restart accepted. */
export async function deliver(...args: Parameters<typeof withNewCredentials>): Promise<Configuration> {
  const [agent, call] = args;
  const configuration = await withNewCredentials(...args);
  await agent.configure(call, configuration);
  await agent.restart(call, 0);
  return configuration;
}
