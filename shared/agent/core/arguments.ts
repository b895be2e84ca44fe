// Validates RPC arguments. Returns all violations at once, each with the name of its request field.
// Descriptions may contain setting keys and file names, but never values.

import { tryParseJson } from '../../json.ts';
import { checkNodeFiles } from '../../model/node-files.ts';
import { tryParseCertificate } from '../../tls/certificate-chain.ts';
import { isLowOrder } from '../../trust/low-order.ts';
import { publicKeyOfToken } from '../state/keys.ts';
import { parseManagedSettings } from '../state/managed-settings.ts';
import type { Settings } from '../state/settings.ts';
import { type Configuration, tlsKeysOf } from './configuration.ts';
import type { CsrSubject } from './own-keys.ts';
import type { Platform } from './platform.ts';
import type { Violation } from './refusal.ts';

const maxSplayMs = 3_600_000;
const reconnectLimitsMs = { min: 1_000, max: 3_600_000 };
const maxFileNameBytes = 255;

/** Validates the arguments of Configure. */
export function checkConfiguration(
  configuration: Configuration,
  platform: Pick<Platform, 'resolveSslDir' | 'management'>,
  isRenewal = false,
): Violation[] {
  const settings = readSettings(configuration.configurationJson);
  const ssl = platform.resolveSslDir(configuration.sslDir);
  const files = configuration.files.concat(tlsKeysOf(configuration));
  const hasFiles = files.length > 0 || Boolean(configuration.credentials?.keptPaths.length);
  const isEmpty = settings.ok && settings.settings.size === 0 && !hasFiles;
  return [
    ...(settings.ok ? [] : settings.violations),
    ...(isRenewal ? checkRenewal(configuration, settings.ok ? settings.settings.size : 0) : []),
    ...(isEmpty && !isRenewal ? [{ field: 'configuration_json', description: 'is empty' }] : []),
    ...checkNodeFiles(files, configuration.directories),
    ...checkKey(configuration),
    ...checkCredentials(configuration),
    ...(ssl.ok ? [] : [{ field: 'ssl_dir', description: ssl.problem }]),
    ...checkPolicies('action_policies', configuration.actionPolicies, '.policy'),
    ...checkPolicies('opa_policies', configuration.opaPolicies, '.rego'),
    ...checkManaged(configuration.managedJson, platform),
    ...checkReconnectTimeout(configuration.reconnectTimeoutMs),
  ];
}

function checkReconnectTimeout(ms: number | undefined): Violation[] {
  if (ms === undefined || (ms >= reconnectLimitsMs.min && ms <= reconnectLimitsMs.max)) return [];
  return [{ field: 'reconnect_timeout', description: 'must be from 1 s to 1 h' }];
}

function checkManaged(json: string | undefined, { management }: Pick<Platform, 'management'>): Violation[] {
  if (json === undefined) return [];
  const field = 'managed_json';
  if (management === undefined)
    return [{ field, description: 'the node is not managed; only its own settings can change that' }];
  const parsed = parseManagedSettings(tryParseJson(json));
  return 'problem' in parsed ? [{ field: field + parsed.path, description: parsed.problem }] : [];
}

function checkRenewal(configuration: Configuration, settingCount: number): Violation[] {
  const { serverJwt, certificatePem, keyPem, files, tlsKey, namedKeys = [] } = configuration;
  const onlyCredentials = 'must be empty in a renewal';
  const rules = [
    [settingCount > 0, 'configuration_json', onlyCredentials],
    [configuration.actionPolicies.size > 0, 'action_policies', onlyCredentials],
    [configuration.opaPolicies.size > 0, 'opa_policies', onlyCredentials],
    [configuration.directories.length > 0, 'directories', onlyCredentials],
    [configuration.managedJson !== undefined, 'managed_json', onlyCredentials],
    [keyPem !== '' && certificatePem === '', 'certificate_pem', 'is needed to renew key_pem'],
    [tlsKey !== undefined && files.length === 0, 'files', 'must have the certificate for tls_key'],
    [
      serverJwt === '' && certificatePem === '' && files.length + namedKeys.length === 0,
      'files',
      'the renewal has no credential',
    ],
  ] as const;
  return rules.filter(([isBroken]) => isBroken).map(([, field, description]) => ({ field, description }));
}

/** Validates the splay of Restart. */
export function checkSplay(splayMs: number): Violation[] {
  if (splayMs >= 0 && splayMs <= maxSplayMs) return [];
  return [{ field: 'splay', description: 'must be from 0 s to 1 h' }];
}

/** Validates the nonce of GenerateEd25519Key. */
export function checkNonce(nonce: Uint8Array): Violation[] {
  return nonce.length === 32 ? [] : [{ field: 'nonce', description: 'expected 32 bytes' }];
}

/** Longer than X.520 allows, because a node identity can have 253 characters. */
const maxCommonNameLength = 253;
const maxNamePartLength = 128;

/** Validates the subject of GenerateCsr. */
export function checkSubject(subject: CsrSubject): Violation[] {
  const parts = [
    ['common_name', subject.commonName],
    ['country', subject.country],
    ['locality', subject.locality],
    ['organization', subject.organization],
    ['organizational_unit', subject.organizationalUnit],
    ['province', subject.province],
  ] as const;
  return parts.flatMap(([field, value]) => {
    const description = findPartProblem(field, value);
    return description === undefined ? [] : [{ field, description }];
  });
}

function findPartProblem(field: string, value: string): string | undefined {
  if (field === 'common_name' && value === '') return 'is missing';
  if (field === 'country') return /^(?:[A-Za-z]{2})?$/.test(value) ? undefined : 'expected two letters';
  const maxLength = field === 'common_name' ? maxCommonNameLength : maxNamePartLength;
  if (value.length > maxLength) return `is longer than ${maxLength} characters`;
  return hasControlCharacter(value) ? 'a control character is not allowed' : undefined;
}

/** Parses configuration_json: a JSON object of strings, each of which must fit on one line of server.conf. */
export function readSettings(
  json: string,
):
  | { readonly ok: true; readonly settings: Settings }
  | { readonly ok: false; readonly violations: Violation[] } {
  const violations: Violation[] = [];
  const refuse = (description: string) => violations.push({ field: 'configuration_json', description });
  const settings = new Map<string, string>();
  const parsed = tryParseJson(json);
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    refuse('must be a JSON object of strings');
  } else {
    for (const [key, value] of Object.entries(parsed)) {
      const problem = findSettingProblem(key, value);
      if (problem !== undefined) refuse(problem);
      else settings.set(key, value);
    }
  }
  return violations.length === 0 ? { ok: true, settings } : { ok: false, violations };
}

export function findSettingProblem(key: string, value: unknown): string | undefined {
  const name = JSON.stringify(key);
  if (typeof value !== 'string') return `${name}: expected a string`;
  if (/[\r\n]/.test(key) || /[\r\n]/.test(value)) return `${name}: contains a line break`;
  // Such a key would be parsed differently when server.conf is read back.
  if (!/^[^=#\s](?:[^=]*[^=\s])?$/.test(key)) return `${name}: is not a valid setting key`;
  return undefined;
}

function checkKey({ keyPem, nodeEcdhPublic, provisionerEcdhPublic }: Configuration): Violation[] {
  if (keyPem === '') return [];
  const violations: Violation[] = [];
  if (nodeEcdhPublic.length !== 32) {
    violations.push({ field: 'node_ecdh_public', description: 'must be 32 bytes when key_pem is set' });
  }
  if (provisionerEcdhPublic.length !== 32) {
    violations.push({
      field: 'provisioner_ecdh_public',
      description: 'must be 32 bytes when key_pem is set',
    });
  } else if (isLowOrder(provisionerEcdhPublic)) {
    violations.push({ field: 'provisioner_ecdh_public', description: 'is a low-order point' });
  }
  const encrypted = /^Proc-Type: 4,ENCRYPTED\r?$/m.test(keyPem) && /^DEK-Info: \S/m.test(keyPem);
  if (!encrypted) violations.push({ field: 'key_pem', description: 'is not encrypted' });
  return violations;
}

/** Checks only that the certificate and the token can be parsed. */
function checkCredentials({ certificatePem, serverJwt }: Configuration): Violation[] {
  const violations: Violation[] = [];
  if (certificatePem !== '' && tryParseCertificate(certificatePem) === undefined) {
    violations.push({ field: 'certificate_pem', description: 'is not a PEM certificate' });
  }
  if (serverJwt !== '' && publicKeyOfToken(serverJwt) === undefined) {
    violations.push({ field: 'server_jwt', description: 'is not a JWT' });
  }
  return violations;
}

function checkPolicies(field: string, policies: ReadonlyMap<string, string>, suffix: string): Violation[] {
  const violations: Violation[] = [];
  for (const name of policies.keys()) {
    const problem = findNameProblem(name, suffix);
    if (problem !== undefined) violations.push({ field, description: `${JSON.stringify(name)}: ${problem}` });
  }
  return violations;
}

function findNameProblem(name: string, suffix: string): string | undefined {
  if (/[/\\]/.test(name)) return 'a path is not allowed';
  if (hasControlCharacter(name)) return 'a control character is not allowed';
  if (!name.endsWith(suffix) || name.length === suffix.length) return `must end in ${suffix}`;
  if (Buffer.byteLength(name) > maxFileNameBytes) return `is longer than ${maxFileNameBytes} bytes`;
  return undefined;
}

function hasControlCharacter(text: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the purpose is to find them
  return /[\u0000-\u001f\u007f]/.test(text);
}
