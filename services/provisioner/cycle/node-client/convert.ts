// Converts node requests and replies between wire and domain types. Validates the format of every reply.

import { architectures } from '../../../../shared/agent/state/managed-settings.ts';
import { messageOf } from '../../../../shared/errors.ts';
import {
  type ConfigureRequest,
  type ConfigureResponse,
  type GenerateCsrResponse,
  type GenerateEd25519KeyResponse,
  type GetInventoryResponse,
  type GetJwtResponse,
  type GetRunStatusResponse,
  type IdentifyResponse,
  type PrepareCertificatesResponse,
  type ReprovisionResponse,
  RunStage as WireStage,
} from '../../../../shared/gen/slipway/node/v1/node.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import { pinMismatch } from '../../../../shared/grpc/client/node-credentials.ts';
import { type RpcError, statusName } from '../../../../shared/grpc/errors.ts';
import {
  fromWireDigest,
  fromWireInstallation,
  fromWireServiceProblems,
  toWireCredentialList,
} from '../../../../shared/grpc/installation.ts';
import { fromDuration, toDuration } from '../../../../shared/grpc/time.ts';
import { fileRulesSchema } from '../../../../shared/model/file-rules.ts';
import { parseBootId, parseIdentity, parseRunId } from '../../../../shared/model/identity.ts';
import { configurationDigest } from '../../../../shared/trust/digest.ts';
import { isLowOrder } from '../../../../shared/trust/low-order.ts';
import { verifyNodeKey } from '../../../../shared/trust/node-key.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { parseSshKey } from '../../../../shared/trust/ssh.ts';
import { TrustError } from '../../../../shared/trust/trust-error.ts';
import type { Inventory } from '../../model/inventory.ts';
import type {
  CallCode,
  CallFailure,
  CertificateKeys,
  Configuration,
  NodeCsr,
  NodeDescription,
  NodeKey,
  NodeToken,
  RestartNotice,
  RunStage,
  RunStatus,
} from '../../model/node-agent.ts';
import { maxVersionLength } from '../../model/release-version.ts';

/** A reply failed validation. The message describes the problem. */
export class ReplyError extends Error {
  override readonly name = 'ReplyError';
}

const challengeBytes = 32;
const digestBytes = 32;
const publicKeyBytes = 32;
const signatureBytes = 64;
const maxPathLength = 4_096;
const maxMessageLength = 2_048;

/** @throws ReplyError */
export function toNodeDescription(reply: IdentifyResponse, certificateSha256 = ''): NodeDescription {
  const identity = parseIdentity(reply.identity);
  if (identity === undefined) throw new ReplyError('identity is not a valid node name');
  const bootId = parseBootId(reply.bootId);
  if (bootId === undefined) throw new ReplyError('boot_id is not a UUID');
  checkLength(reply.challenge, challengeBytes, 'challenge');
  const version = checkVersion(reply.version);
  const { challenge, provisioning } = reply;
  const { jwt = false, ed25519 = false, pki = false, upgrades = false } = reply.features ?? {};
  const features = {
    jwt,
    ed25519,
    pki,
    upgrades,
    updates: reply.features?.updates,
    installation: reply.features?.installation,
    originals: reply.features?.originals,
    secretValues: reply.features?.secretValues,
    managed: reply.features?.managed,
    reconnectCheck: reply.features?.reconnectCheck,
    attributeResets: reply.features?.attributeResets,
    ecKeys: reply.features?.ecKeys,
    downloads: reply.features?.downloads,
    architecture: architectures.find((each) => each === reply.features?.architecture),
  };
  const updateRunId = parseRunId(reply.updateRunId ?? '');
  const description = { identity, bootId, challenge, provisioning, version, features, updateRunId };
  try {
    return reply.nodeKey
      ? { nodeKey: verifyNodeKey(reply.nodeKey, { identity, certificateSha256 }), ...description }
      : description;
  } catch (error) {
    throw error instanceof TrustError ? new ReplyError(`node_key: ${error.message}`) : error;
  }
}

/** @throws ReplyError */
export function toNodeToken(reply: GetJwtResponse, mayBeEmpty = false): NodeToken {
  if (reply.jwt === '' && !mayBeEmpty) throw new ReplyError('jwt is empty');
  const ecdhPublic = bytesOf(reply.ecdhPublic, publicKeyBytes, 'ecdh_public');
  if (isLowOrder(ecdhPublic)) throw new ReplyError('ecdh_public is a point of low order');
  return { jwt: reply.jwt === '' ? undefined : new Secret(reply.jwt), ecdhPublic };
}

/** @throws ReplyError */
export function toNodeKey(reply: GenerateEd25519KeyResponse): NodeKey {
  const { directory } = reply;
  const publicKey = bytesOf(reply.publicKey, publicKeyBytes, 'public_key');
  const signature = bytesOf(reply.signature, signatureBytes, 'signature');
  checkPath(directory, 'directory');
  return { publicKey, signature, directory };
}

/** @throws ReplyError */
export function toNodeCsr({ csrPem, publicKeyPem, sslDir }: GenerateCsrResponse): NodeCsr {
  if (csrPem === '') throw new ReplyError('csr_pem is empty');
  if (sslDir !== '') checkPath(sslDir, 'ssl_dir');
  return { csrPem, publicKeyPem, sslDir };
}

/** @throws ReplyError */
export function toCertificateKeys({
  csrPem,
  sshHostKey: line,
}: PrepareCertificatesResponse): CertificateKeys {
  const sshHostKey = parseSshKey(line);
  if (line !== '' && sshHostKey === undefined)
    throw new ReplyError('ssh_host_key is not an Ed25519, ECDSA or RSA public key');
  return { csrPem, sshHostKey };
}

/** @throws ReplyError */
export function toInventory(reply: GetInventoryResponse): Inventory {
  checkJson(reply.machinesJson, 'machines_json');
  const facts = checkJson(reply.factsJson, 'facts_json');
  if (facts !== undefined && (typeof facts !== 'object' || facts === null || Array.isArray(facts))) {
    throw new ReplyError('facts_json is not a JSON object');
  }
  return {
    version: checkVersion(reply.version),
    upgradable: reply.upgradable,
    agents: reply.agents,
    classes: reply.classes,
    collectives: reply.collectives,
    mainCollective: reply.mainCollective,
    dataPlugins: reply.dataPlugins,
    machinesJson: reply.machinesJson,
    factsJson: reply.factsJson,
    fileRules: fileRulesSchema.parse(reply.fileRules),
    renewalDue: reply.renewalDue,
    factsDigest: fromWireDigest(reply.factsDigest),
    installation: fromWireInstallation(reply.installation),
  };
}

/**
 * Returns the hex digest.
 *
 * @throws ReplyError
 */
export function toDigest(reply: ConfigureResponse): string {
  checkLength(reply.configurationDigest, digestBytes, 'configuration_digest');
  return hex(reply.configurationDigest);
}

/** Both fields are informational, so bad values are sanitised instead of rejected. */
export function toRestartNotice({ message, restartingIn }: ReprovisionResponse): RestartNotice {
  const shown = message.slice(0, maxMessageLength).replaceAll(/\p{C}/gu, '?');
  return { message: shown, restartingInMs: Math.max(0, fromDuration(restartingIn)) };
}

/** @throws ReplyError */
export function toRunStatus(reply: GetRunStatusResponse): RunStatus {
  const stage = stages.get(reply.stage);
  if (stage === undefined) throw new ReplyError('stage has an unknown value');
  return {
    stage,
    configurationDigest: hex(reply.configurationDigest),
    serviceProblems: fromWireServiceProblems(reply.serviceProblems),
  };
}

const stages: ReadonlyMap<number, RunStage> = new Map([
  [WireStage.NONE, 'NONE'],
  [WireStage.KEYED, 'KEYED'],
  [WireStage.CONFIGURED, 'CONFIGURED'],
  [WireStage.RESTARTING, 'RESTARTING'],
  [WireStage.UPGRADING, 'UPGRADING'],
  [WireStage.UPGRADED, 'UPGRADED'],
  [WireStage.STOPPING, 'STOPPING'],
  [WireStage.CONFIRMED, 'CONFIRMED'],
  [WireStage.FAILED, 'FAILED'],
]);

export function toConfigureRequest(configuration: Configuration): ConfigureRequest {
  return {
    configurationJson: configuration.configurationJson,
    keyPem: configuration.keyPem,
    certificatePem: configuration.certificatePem,
    caPem: configuration.caPem,
    sslDir: configuration.sslDir,
    nodeEcdhPublic: Buffer.from(configuration.nodeEcdhPublic),
    provisionerEcdhPublic: Buffer.from(configuration.provisionerEcdhPublic),
    serverJwt: configuration.serverJwt,
    actionPolicies: Object.fromEntries(configuration.actionPolicies),
    opaPolicies: Object.fromEntries(configuration.opaPolicies),
    ...(configuration.files.length > 0 && { files: { items: [...configuration.files] } }),
    ...(configuration.directories.length > 0 && { directories: { items: [...configuration.directories] } }),
    ...(configuration.credentials && { credentials: toWireCredentialList(configuration.credentials) }),
    ...(configuration.keepOriginals && { keepOriginals: true }),
    ...(configuration.resetAttributes && { resetAttributes: true }),
    ...(configuration.reconnectTimeoutMs && {
      reconnectTimeout: toDuration(configuration.reconnectTimeoutMs),
    }),
    ...(configuration.namedKeys && { namedKeys: { items: [...configuration.namedKeys] } }),
    ...(configuration.secrets && { secrets: toWireSecrets(configuration.secrets) }),
    ...(configuration.managedJson && { managedJson: configuration.managedJson }),
    ...(configuration.tlsKey && { tlsKey: configuration.tlsKey }),
    ...(configuration.credentialsValidForMs !== undefined && {
      credentialsValidFor: toDuration(configuration.credentialsValidForMs),
    }),
  };
}

function toWireSecrets({
  paths,
  values,
  ...rest
}: NonNullable<Configuration['secrets']>): ConfigureRequest['secrets'] {
  const items = values?.map(({ name, value }) => ({ name, value: value.reveal() }));
  return { ...rest, paths: [...paths], ...(items && { values: { items } }) };
}

/** Returns the hex SHA-256 that the node must report after it commits the configuration. */
export function configurationDigestOf(configuration: Configuration): string {
  return hex(configurationDigest(toConfigureRequest(configuration)));
}

/** Converts a failed call. Field violations are appended to the message. */
export function toCallFailure(error: RpcError): CallFailure {
  const code = toCallCode(error.code);
  if (error.neverConnected) {
    const anotherCertificate = error.message.includes(pinMismatch) || error.reason === 'NODE_REBOOTED';
    return {
      kind: 'NOT_SENT',
      code,
      message: describeCallFailure(error.message),
      ...(anotherCertificate && { anotherCertificate }),
      ...(error.reason === 'NODE_WAITING' && { awaitsStream: true }),
    };
  }
  const violations = error.violations
    .map(({ field, description }) => `${field}: ${description}`)
    .filter((violation) => !error.message.includes(violation));
  return {
    kind: 'STATUS',
    code,
    reason: error.reason,
    metadata: error.metadata,
    retryAfterMs: error.retryAfterMs === undefined ? undefined : Math.max(0, error.retryAfterMs),
    message: [describeCallFailure(error.message), ...violations].join('; ').slice(0, maxMessageLength),
  };
}

function toCallCode(code: number): CallCode {
  const name = statusName(code);
  return name === 'OK' ? 'UNKNOWN' : name;
}

function checkVersion(version: string): string {
  if (version.length > maxVersionLength)
    throw new ReplyError(`version is longer than ${maxVersionLength} characters`);
  return version;
}

function checkLength(bytes: Uint8Array, expected: number, field: string): void {
  if (bytes.length === expected) return;
  throw new ReplyError(`${field} has ${bytes.length} bytes, not ${expected}`);
}

/** Returns a copy, so that a small value cached per host does not retain the whole receive buffer. */
function bytesOf(bytes: Uint8Array, expected: number, field: string): Uint8Array {
  checkLength(bytes, expected, field);
  return Uint8Array.from(bytes);
}

/**
 * Accepts absolute Unix and Windows paths without control characters: they reach the helper, configurations
 * and logs.
 */
function checkPath(path: string, field: string): void {
  if (path.length <= maxPathLength && /^(?:\/|[A-Za-z]:[\\/])[^\p{Cc}\u2028\u2029]*$/u.test(path)) return;
  throw new ReplyError(path === '' ? `${field} is empty` : `${field} is not a valid absolute path`);
}

/** Parses only to validate. The original text is passed on, to preserve large integers and key order. */
function checkJson(text: string, field: string): unknown {
  if (text.trim() === '') return undefined;
  try {
    return JSON.parse(text);
  } catch (error) {
    const why = messageOf(error);
    throw new ReplyError(`${field} is not valid JSON: ${why.slice(0, 200)}`);
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
