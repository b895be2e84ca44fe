// Builds agent configurations for tests.

import type { Configuration } from '../../shared/agent/core/configuration.ts';

/** Returns a minimal valid configuration with the given overrides. */
export function agentConfiguration(changes: Partial<Configuration> = {}): Configuration {
  return {
    digest: '0'.repeat(64),
    configurationJson: '{"a":"1"}',
    keyPem: '',
    certificatePem: '',
    caPem: '',
    sslDir: '',
    nodeEcdhPublic: new Uint8Array(),
    provisionerEcdhPublic: new Uint8Array(),
    serverJwt: '',
    actionPolicies: new Map(),
    opaPolicies: new Map(),
    files: [],
    directories: [],
    ...changes,
  };
}
