// Parses and validates the helper's JSON reply.

import {
  type ManagedSettings,
  parseManagedSettings,
} from '../../../../shared/agent/state/managed-settings.ts';
import { DurationError, durationMs } from '../../../../shared/config/durations.ts';
import { type Identity, parseIdentity } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { ServerPermissions } from '../../../../shared/trust/server-token.ts';
import { HelperError, type HelperReply, type ServerClaims } from '../../model/helper.ts';
import { maxDeferralMs } from '../../model/outcome.ts';
import {
  booleanField,
  type Field,
  FieldError,
  fixedKeys,
  mismatch,
  numberField,
  objectField,
  stringField,
  stringMapField,
  stringsField,
} from './fields.ts';
import { JsonError, parseJson, toPlain } from './json.ts';
import { checkCertificateFiles, readCertificateRequest } from './reply-certificates.ts';
import { readFiles } from './reply-files.ts';

/** The reply's `identity` is missing, or differs from the identity in the input. */
export class WrongNodeError extends FieldError {}

export interface ReplyOptions {
  /** The identity that was sent to a persistent helper. If set, the reply must name it. */
  readonly expectedIdentity?: Identity | undefined;
  /** The value of features.files. Default false, which rejects a reply with files or directories. */
  readonly filesEnabled?: boolean | undefined;
}

/**
 * Parses the helper's output, which must be exactly one JSON object.
 *
 * @throws HelperError HELPER_INVALID, with the position of a syntax error or the path of an invalid key
 */
export function parseReply(
  text: string,
  { expectedIdentity, filesEnabled = false }: ReplyOptions = {},
): HelperReply {
  try {
    const root = parseJson(text);
    if (root.type !== 'object') throw mismatch({ path: '', value: root }, 'an object');
    const fields = fixedKeys('', root.members);
    // Check the identity first: other errors are irrelevant in a reply for another node.
    if (expectedIdentity !== undefined) checkIdentity(fields.get('identity'), expectedIdentity);
    const reply = readReply(fields);
    if (!filesEnabled) checkNoFiles(reply);
    checkCertificateFiles(reply);
    return reply;
  } catch (error) {
    if (error instanceof JsonError || error instanceof FieldError) {
      throw new HelperError('HELPER_INVALID', error.message, { cause: error });
    }
    throw error;
  }
}

function checkIdentity(field: Field | undefined, expectedIdentity: Identity): void {
  if (field?.value.type !== 'string')
    throw new WrongNodeError(
      `identity: with helper_mode: persistent, each answer must repeat the "identity" of its request as a string`,
    );
  const actual = parseIdentity(field.value.value);
  if (actual === expectedIdentity) return;
  throw new WrongNodeError(
    `${field.path}: the answer is for ${actual ?? 'an invalid identity'}, and ${expectedIdentity} was asked about`,
  );
}

function checkNoFiles({ files, directories }: HelperReply): void {
  if (files.length === 0 && directories.length === 0) return;
  const key = files.length > 0 ? 'files' : 'directories';
  throw new FieldError(`${key}: features.files is off; turn it on, or remove the key from the reply`);
}

function readReply(fields: ReadonlyMap<string, Field>): HelperReply {
  const issueCertificate = readCertificateRequest(fields.get('issue_certificate'));
  const managed = readManaged(fields.get('managed_agent'));
  const serverClaims = readServerClaims(objectField(fields.get('server_claims')));
  return {
    defer: booleanField(fields.get('defer')) ?? false,
    shutdown: booleanField(fields.get('shutdown')) ?? false,
    msg: stringField(fields.get('msg')) ?? '',
    key: secretOf(stringField(fields.get('key')) ?? ''),
    certificate: stringField(fields.get('certificate')) ?? '',
    ca: stringField(fields.get('ca')) ?? '',
    ssldir: stringField(fields.get('ssldir')) ?? '',
    upgrade: stringField(fields.get('upgrade')) ?? '',
    configuration: stringMapField(fields.get('configuration')),
    actionPolicies: stringMapField(fields.get('action_policies')),
    opaPolicies: stringMapField(fields.get('opa_policies')),
    ...readFiles(fields),
    retryAfterMs: readRetryAfter(fields.get('retry_after')),
    ...(serverClaims && { serverClaims }),
    ...(issueCertificate && { issueCertificate }),
    ...(managed && { managed }),
    ...readRefusal(fields.get('refuse')),
  };
}

/** Any text refuses, even an empty one, because a helper's reason can be empty by accident. A reason replaces `msg`. */
function readRefusal(field: Field | undefined): Partial<Pick<HelperReply, 'refuse' | 'msg'>> {
  if (field === undefined) return {};
  const { value } = field;
  if (value.type === 'boolean') return value.value ? { refuse: true } : {};
  if (value.type !== 'string') throw mismatch(field, 'true, false or the reason as a string');
  return value.value === '' ? { refuse: true } : { refuse: true, msg: value.value };
}

/** Returns undefined for settings that change nothing, so that every node accepts them. */
function readManaged(field: Field | undefined): ManagedSettings | undefined {
  if (field === undefined) return undefined;
  if (field.value.type !== 'object') throw mismatch(field, 'an object');
  // Many languages print null for a value that is not set.
  const json = JSON.stringify(toPlain(field.value), (_key, value: unknown) => value ?? undefined);
  const parsed = parseManagedSettings(JSON.parse(json));
  if ('problem' in parsed) throw new FieldError(`${field.path}${parsed.path}: ${parsed.problem}`);
  const { services = {}, ...others } = parsed.settings;
  const settings = Object.keys(services).length > 0 ? parsed.settings : others;
  return Object.keys(settings).length > 0 ? settings : undefined;
}

function secretOf(text: string): Secret | undefined {
  return text === '' ? undefined : new Secret(text);
}

/** Returns milliseconds, capped at 24 h. An empty string counts as absent. */
function readRetryAfter(field: Field | undefined): number | undefined {
  if (field === undefined) return undefined;
  if (field.value.type !== 'string') throw invalidDuration(field);
  const text = field.value.value;
  if (text === '') return undefined;
  try {
    return Math.min(durationMs(text), maxDeferralMs);
  } catch (error) {
    if (error instanceof DurationError) throw invalidDuration(field);
    throw error;
  }
}

function invalidDuration(field: Field): FieldError {
  const { value } = field;
  const text = value.type === 'number' ? value.text : value.type === 'string' ? value.value : '';
  const error = mismatch(field, 'a duration such as "90s"', 'quote');
  if (!/^\d{1,9}$/.test(text)) return error;
  return new FieldError(`${error.message} (a number alone has no unit: "${text}s" is seconds)`);
}

/** Drops all other claims, including those that only Slipway may set. */
function readServerClaims(fields: ReadonlyMap<string, Field> | undefined): ServerClaims | undefined {
  if (fields === undefined) return undefined;
  const ou = stringField(fields.get('ou'));
  const exp = numberField(fields.get('exp'));
  const collectives = stringsField(fields.get('collectives'));
  const pubSubjects = stringsField(fields.get('pub_subjects'));
  const permissions = readPermissions(objectField(fields.get('permissions')));
  return {
    ...(ou !== undefined && { ou }),
    ...(exp !== undefined && { exp }),
    ...(collectives && { collectives }),
    ...(pubSubjects && { pubSubjects }),
    ...(permissions && { permissions }),
  };
}

function readPermissions(fields: ReadonlyMap<string, Field> | undefined): ServerPermissions | undefined {
  if (fields === undefined) return undefined;
  const submission = booleanField(fields.get('submission'));
  const streams = booleanField(fields.get('streams'));
  const governor = booleanField(fields.get('governor'));
  const serviceHost = booleanField(fields.get('service_host'));
  return {
    ...(submission !== undefined && { submission }),
    ...(streams !== undefined && { streams }),
    ...(governor !== undefined && { governor }),
    ...(serviceHost !== undefined && { serviceHost }),
  };
}
