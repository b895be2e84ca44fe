// Converts between the generated NodeAgentService messages and the agent's domain types.

import {
  type ConfigureRequest,
  type GenerateCsrRequest,
  type GetInventoryResponse,
  type GetRunStatusResponse,
  type IdentifyResponse,
  RunStage,
  type SecretUse as WireSecretUse,
} from '../../gen/slipway/node/v1/node.ts';
import {
  fromWireCredentialList,
  toWireInstallation,
  toWireServiceProblems,
} from '../../grpc/installation.ts';
import { fromDuration, toTimestamp } from '../../grpc/time.ts';
import type { WithServiceProblems } from '../../model/installation.ts';
import { fitsSecretLimits, type SecretUse } from '../../model/node-files.ts';
import { configurationDigest } from '../../trust/digest.ts';
import { Secret } from '../../trust/secret.ts';
import type { Configuration } from '../core/configuration.ts';
import { fixedFeatures, type Inventory } from '../core/inventory.ts';
import type { CsrSubject } from '../core/own-keys.ts';
import type { AgentInfo } from '../core/replies.ts';
import type { RunRecord } from '../state/node-state.ts';

export function toConfiguration(request: ConfigureRequest): Configuration {
  return {
    digest: configurationDigest(request).toString('hex'),
    configurationJson: request.configurationJson,
    keyPem: request.keyPem,
    certificatePem: request.certificatePem,
    caPem: request.caPem,
    sslDir: request.sslDir,
    nodeEcdhPublic: request.nodeEcdhPublic,
    provisionerEcdhPublic: request.provisionerEcdhPublic,
    serverJwt: request.serverJwt,
    actionPolicies: new Map(Object.entries(request.actionPolicies)),
    opaPolicies: new Map(Object.entries(request.opaPolicies)),
    files: (request.files?.items ?? []).map((file) => ({ ...file, mode: file.mode })),
    directories: (request.directories?.items ?? []).map((each) => ({ ...each, mode: each.mode })),
    tlsKey: request.tlsKey && { ...request.tlsKey, mode: request.tlsKey.mode },
    namedKeys: request.namedKeys?.items.map((file) => ({ ...file, mode: file.mode })),
    secrets: request.secrets && toSecretUse(request.secrets),
    credentialsValidForMs: request.credentialsValidFor && fromDuration(request.credentialsValidFor),
    credentials: fromWireCredentialList(request.credentials),
    keepOriginals: request.keepOriginals || undefined,
    resetAttributes: request.resetAttributes || undefined,
    managedJson: request.managedJson,
    reconnectTimeoutMs: request.reconnectTimeout && fromDuration(request.reconnectTimeout),
  };
}

function toSecretUse({ paths, standardFiles, values }: WireSecretUse): SecretUse {
  const secrets = values?.items.map(({ name, value }) => ({ name, value: new Secret(value) }));
  return { paths, standardFiles, values: secrets && fitsSecretLimits(secrets) ? secrets : undefined };
}

export function toSubject(request: GenerateCsrRequest): CsrSubject {
  const { commonName, country, province, locality, organization, organizationalUnit } = request;
  return { commonName, country, province, locality, organization, organizationalUnit };
}

export function fromAgentInfo(info: AgentInfo): IdentifyResponse {
  return {
    identity: info.identity,
    bootId: info.bootId,
    challenge: Buffer.from(info.challenge),
    provisioning: info.provisioning,
    version: info.version,
    nodeKey: info.nodeKey,
    updateRunId: info.updateRunId,
    features: {
      jwt: info.hasToken,
      upgrades: info.upgradable,
      ...fixedFeatures,
      managed: info.management && true,
      architecture: info.management?.architecture,
      downloads: info.management?.architecture === undefined ? undefined : true,
      updates: info.nodeKey && true,
      installation: info.nodeKey && true,
    },
  };
}

export function fromInventory(inventory: Inventory): GetInventoryResponse {
  return {
    ...inventory,
    agents: [...inventory.agents],
    classes: [...inventory.classes],
    collectives: [...inventory.collectives],
    dataPlugins: [...inventory.dataPlugins],
    installation: inventory.installation && toWireInstallation(inventory.installation),
  };
}

/** @param record undefined if the node has no record of the run */
export function fromRunRecord(
  record: RunRecord | undefined,
  node: WithServiceProblems,
): GetRunStatusResponse {
  const serviceProblems = toWireServiceProblems(node.serviceProblems);
  if (record === undefined) {
    return { stage: RunStage.NONE, configurationDigest: Buffer.of(), updatedAt: undefined, serviceProblems };
  }
  return {
    stage: RunStage[record.stage],
    configurationDigest: Buffer.from(record.configurationDigest, 'hex'),
    updatedAt: toTimestamp(record.updatedAt),
    serviceProblems,
  };
}
