// Decorates an agent with the changes that its persona makes to requests and replies.

import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import type { Configuration } from '../../../shared/agent/core/configuration.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { overrideCalls } from '../faults/override-calls.ts';
import { enableProvisioning } from './force-provisioning.ts';
import type { Persona } from './persona.ts';

/** Returns the decorated agent, or the agent itself if the persona changes nothing. */
export function withPersona(agent: ServedAgent, persona: Persona): ServedAgent {
  const { misbehaviour, provisioningMode } = persona;
  let served = agent;
  if (provisioningMode === 'REFUSES') {
    served = withAlteredConfiguration(served, (configuration) => ({
      ...configuration,
      configurationJson: enableProvisioning(configuration.configurationJson, configuration.files.length > 0),
    }));
  }
  if (misbehaviour?.commitsWrongDigest) {
    served = withAlteredConfiguration(served, (configuration) => ({
      ...configuration,
      digest: wrongDigest(configuration.digest),
    }));
  }
  return misbehaviour === undefined ? served : withMisbehaviour(served, persona);
}

function withMisbehaviour(agent: ServedAgent, { misbehaviour }: Persona): ServedAgent {
  switch (misbehaviour?.kind) {
    case 'wrong-signature':
      return overrideCalls(agent, {
        generateEd25519Key: (call, nonce) => agent.generateEd25519Key(call, wrongNonce(nonce)),
      });
    case 'short-key':
      return overrideCalls(agent, {
        generateEd25519Key: async (call, nonce) => {
          const key = await agent.generateEd25519Key(call, nonce);
          return { ...key, publicKey: key.publicKey.subarray(1) };
        },
      });
    case 'foreign-token':
      return overrideCalls(agent, {
        getJwt: async (call) => {
          const answer = await agent.getJwt(call);
          return { ...answer, token: answer.token && signWithUnknownKey(answer.token) };
        },
      });
    case 'foreign-request':
      return overrideCalls(agent, {
        generateCsr: (call, subject) => agent.generateCsr(call, { ...subject, commonName: wrongCommonName }),
      });
    case 'no-restart':
      return overrideCalls(agent, {
        restart: async (call, splayMs) => {
          // Runs the admission checks, so that invalid callers are still refused.
          await agent.getRunStatus(call, call.caller.run);
          return splayMs;
        },
      });
    case 'garbage':
    case 'wrong-digest':
    case 'wrong-identity':
    case undefined:
      return agent;
  }
}

/** Returns an agent that alters each configuration before committing it. */
function withAlteredConfiguration(
  agent: ServedAgent,
  change: (sent: Configuration) => Configuration,
): ServedAgent {
  return overrideCalls(agent, { configure: (call, sent) => agent.configure(call, change(sent)) });
}

const wrongCommonName = 'other-node';

function wrongNonce(nonce: Uint8Array): Uint8Array {
  return nonce.length === 32 ? createHash('sha256').update(nonce).digest() : nonce;
}

/** @param digest hex */
function wrongDigest(digest: string): string {
  return createHash('sha256').update(digest).digest('hex');
}

/** Returns a token with the same claims, signed with a throwaway key. */
function signWithUnknownKey(token: Secret): Secret {
  const [, claims = ''] = token.reveal().split('.');
  const header = Buffer.from('{"alg":"EdDSA","typ":"JWT"}').toString('base64url');
  const { privateKey } = generateKeyPairSync('ed25519');
  const signature = sign(null, Buffer.from(`${header}.${claims}`), privateKey).toString('base64url');
  return new Secret(`${header}.${claims}.${signature}`);
}
