// Parses and validates the `issue_certificate` key of a helper's reply.

import { posix } from 'node:path';
import { DurationError, durationMs } from '../../../../shared/config/durations.ts';
import { maxNamedCertificates } from '../../../../shared/model/installation.ts';
import { checkNodeFiles, findPathProblem } from '../../../../shared/model/node-files.ts';
import { defaultFileNames, plannedFiles } from '../../model/certificate-files.ts';
import { canonicalName } from '../../model/certificate-name.ts';
import type {
  CertificateRequest,
  SshCertificateRequest,
  TlsCertificateRequest,
} from '../../model/certificate-request.ts';
import { type CertificatePaths, certificateRequest } from '../../model/certificate-request.ts';
import type { HelperReply } from '../../model/helper.ts';
import { type Field, FieldError, mismatch, stringField, stringsField } from './fields.ts';
import { fieldsOf, readAccount } from './reply-files.ts';

const dayMs = 86_400_000;
const lifetimeMs = { min: 120_000, default: 30 * dayMs, max: 3_650 * dayMs };
const maxNames = 100;
/** A node's deliveries store the requests, and must fit in one value of the keyed store. */
const maxNamedBytes = 16 * 1_024;

const pathKeys = ['bundle', 'cert_file', 'key_file', 'ca_file'];

/** The keys of `issue_certificate` and of its objects. */
export const certificateKeys: Readonly<Record<'request' | 'tls' | 'ssh', readonly string[]>> = {
  request: ['tls', 'ssh', 'certificates'],
  tls: ['directory', 'names', 'lifetime', 'owner', 'group', ...pathKeys, 'key_type', 'usage'],
  ssh: ['directory', 'lifetime', 'names'],
};

/**
 * Returns undefined if the field is absent, or requests no certificate.
 *
 * @throws FieldError for the first invalid field
 */
export function readCertificateRequest(field: Field | undefined): CertificateRequest | undefined {
  if (field === undefined) return undefined;
  const fields = fieldsOf(field, certificateKeys.request, 'an object with tls or ssh');
  const single = fields.get('tls');
  if (single?.value.type === 'array')
    throw mismatch(single, 'one object (list several under "certificates")');
  const all = [...(single ? [readTls(single, false)] : []), ...readList(fields.get('certificates'))];
  const request = certificateRequest(all, readSsh(fields.get('ssh')));
  const { named = [] } = request ?? {};
  if (named.length > maxNamedCertificates)
    throw new FieldError(
      `${field.path}.certificates: has ${named.length} certificates; the limit is ${maxNamedCertificates}`,
    );
  if (Buffer.byteLength(JSON.stringify(named)) > maxNamedBytes)
    throw new FieldError(
      `${field.path}.certificates: the names and paths exceed the limit of 16 KiB in total`,
    );
  return request;
}

/** @throws FieldError if the certificates' files conflict with the reply's own, or exceed a limit together with them */
export function checkCertificateFiles({ issueCertificate, files, directories }: HelperReply): void {
  const [violation] = issueCertificate
    ? checkNodeFiles([...files, ...plannedFiles(issueCertificate)], directories)
    : [];
  if (violation === undefined) return;
  const { field, description } = violation;
  if (issueCertificate?.named && description.endsWith('twice'))
    throw new FieldError(
      `issue_certificate: ${description}; give each certificate its own directory, or its own cert_file, key_file and ca_file`,
    );
  throw new FieldError(`issue_certificate: with its files, ${field}: ${description}`);
}

function readList(field: Field | undefined): TlsCertificateRequest[] {
  if (field === undefined) return [];
  if (field.value.type !== 'array') throw mismatch(field, 'an array of objects');
  return field.value.items.map((value, index) => readTls({ path: `${field.path}[${index}]`, value }, true));
}

function readTls(entry: Field, isListed: boolean): TlsCertificateRequest {
  const fields = fieldsOf(entry, certificateKeys.tls, 'an object with directory');
  const rsa = readChoice(fields.get('key_type'), ['p256', 'rsa']) === 'rsa';
  const usage = readChoice(fields.get('usage'), ['server', 'client', 'both']);
  const isNamed = isListed || rsa || pathKeys.some((key) => fields.has(key));
  const paths = isNamed ? readPaths(entry, fields) : undefined;
  const directory = paths ? posix.dirname(paths.certificate) : (stringField(fields.get('directory')) ?? '');
  const [owner, group] = [readAccount(fields.get('owner')), readAccount(fields.get('group'))];
  checkTarget(entry, directory, owner, group);
  const names = readNames(fields.get('names'));
  return {
    ...{ directory, names, lifetimeMs: readLifetime(fields.get('lifetime')), owner, group },
    ...(usage && usage !== 'both' && { usage }),
    ...(paths && { paths }),
    ...(rsa && { rsa }),
  };
}

/** Relative names start at `directory`. Without it, no file has a default name. */
function readPaths(entry: Field, fields: ReadonlyMap<string, Field>): CertificatePaths {
  const directory = stringField(fields.get('directory'));
  if (directory !== undefined) checkTarget(entry, directory, '', '');
  const pathOf = (key: string, fallback?: string) => {
    const path = stringField(fields.get(key)) ?? (directory && fallback);
    if (path === undefined) return undefined;
    const problem = path.includes('\ufffd') ? 'contains invalid UTF-8' : findPathProblem(path, true);
    if (problem !== undefined) throw new FieldError(`${entry.path}.${key}: ${problem}`);
    return posix.join(posix.isAbsolute(path) ? '' : (directory ?? ''), path);
  };
  const bundle = pathOf('bundle');
  if (bundle !== undefined && (fields.has('cert_file') || fields.has('key_file')))
    throw new FieldError(
      `${entry.path}.bundle: holds the certificate and the key; remove cert_file and key_file`,
    );
  const certificate = bundle ?? pathOf('cert_file', defaultFileNames.certificate);
  const key = bundle ?? pathOf('key_file', defaultFileNames.key);
  if (certificate === undefined || key === undefined)
    throw new FieldError(`${entry.path}: needs directory, bundle, or both cert_file and key_file`);
  return { certificate, key, ca: pathOf('ca_file', defaultFileNames.ca) ?? '' };
}

/** Ignores case and hyphens, as in P-256. */
function readChoice<const Choice extends string>(
  field: Field | undefined,
  choices: readonly Choice[],
): Choice | undefined {
  const text = stringField(field)?.toLowerCase().replace('-', '');
  const choice = choices.find((each) => each === text);
  if (field !== undefined && choice === undefined)
    throw mismatch(field, `one of ${choices.join(', ')}`, 'quote');
  return choice;
}

function readSsh(entry: Field | undefined): SshCertificateRequest | undefined {
  if (entry === undefined || (entry.value.type === 'boolean' && !entry.value.value)) return undefined;
  const fields =
    entry.value.type === 'boolean'
      ? undefined
      : fieldsOf(entry, certificateKeys.ssh, 'true, false or an object');
  const directory = stringField(fields?.get('directory')) ?? '/etc/ssh';
  checkTarget(entry, directory, '', '');
  const names = readNames(fields?.get('names'), 0) ?? [];
  return { directory, lifetimeMs: readLifetime(fields?.get('lifetime')), ...(names.length > 0 && { names }) };
}

function checkTarget(entry: Field, path: string, owner: string, group: string): void {
  if (path.includes('\ufffd')) throw new FieldError(`${entry.path}.directory: contains invalid UTF-8`);
  const [violation] = checkNodeFiles([], [{ path, mode: undefined, owner, group }]);
  if (violation === undefined) return;
  const key = violation.field.replace('directories[0].', '').replace('path', 'directory');
  throw new FieldError(`${entry.path}.${key}: ${violation.description}`);
}

function readNames(field: Field | undefined, minNames = 1): string[] | undefined {
  const names = stringsField(field);
  if (field === undefined || names === undefined) return undefined;
  if (names.length < minNames || names.length > maxNames) {
    throw new FieldError(`${field.path}: has ${names.length} names; expected ${minNames} to ${maxNames}`);
  }
  const canonical = names.map((text, index) => {
    const name = canonicalName(text);
    if (name !== undefined) return name;
    const hint = /\P{ASCII}/u.test(text) ? '; write it in its xn-- form' : '';
    throw new FieldError(
      `${field.path}[${index}]: ${JSON.stringify(text.slice(0, 100))} is not a DNS name, a wildcard such as *.example.net or an IP address${hint}`,
    );
  });
  return [...new Set(canonical)];
}

function readLifetime(field: Field | undefined): number {
  if (field === undefined) return lifetimeMs.default;
  try {
    const ms = field.value.type === 'string' ? durationMs(field.value.value) : 0;
    if (ms >= lifetimeMs.min && ms <= lifetimeMs.max) return ms;
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
  }
  throw mismatch(field, 'a duration from "2m" to "10y", such as "30d"', 'quote');
}
