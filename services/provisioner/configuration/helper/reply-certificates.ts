// Parses and validates the `issue_certificate` key of a helper's reply.

import { DurationError, durationMs } from '../../../../shared/config/durations.js';
import { checkNodeFiles } from '../../../../shared/model/node-files.js';
import { plannedFiles } from '../../model/certificate-files.js';
import { canonicalName } from '../../model/certificate-name.js';
import type {
  CertificateRequest,
  SshCertificateRequest,
  TlsCertificateRequest,
} from '../../model/certificate-request.js';
import type { HelperReply } from '../../model/helper.js';
import { type Field, FieldError, mismatch, stringField, stringsField } from './fields.js';
import { fieldsOf, readAccount } from './reply-files.js';

const dayMs = 86_400_000;
const lifetimeMs = { min: 120_000, default: 30 * dayMs, max: 3_650 * dayMs };
const maxNames = 100;

/**
 * Returns undefined if the object requests no certificate.
 *
 * @throws FieldError for the first invalid field
 */
export function readCertificateRequest(field: Field): CertificateRequest | undefined {
  const fields = fieldsOf(field, ['tls', 'ssh'], 'an object with tls or ssh');
  const [tls, ssh] = [readTls(fields.get('tls')), readSsh(fields.get('ssh'))];
  return tls || ssh ? { ...(tls && { tls }), ...(ssh && { ssh }) } : undefined;
}

/** @throws FieldError if the certificates' files conflict with the reply's own, or exceed a limit together with them */
export function checkCertificateFiles({ issueCertificate, files, directories }: HelperReply): void {
  const [violation] = issueCertificate
    ? checkNodeFiles([...files, ...plannedFiles(issueCertificate)], directories)
    : [];
  if (violation !== undefined)
    throw new FieldError(`issue_certificate: with its files, ${violation.field}: ${violation.description}`);
}

function readTls(entry: Field | undefined): TlsCertificateRequest | undefined {
  if (entry === undefined) return undefined;
  const keys = ['directory', 'names', 'lifetime', 'owner', 'group'];
  const fields = fieldsOf(entry, keys, 'an object with directory');
  const directory = stringField(fields.get('directory')) ?? '';
  const [owner, group] = [readAccount(fields.get('owner')), readAccount(fields.get('group'))];
  checkTarget(entry, directory, owner, group);
  const names = readNames(fields.get('names'));
  return { directory, names, lifetimeMs: readLifetime(fields.get('lifetime')), owner, group };
}

function readSsh(entry: Field | undefined): SshCertificateRequest | undefined {
  if (entry === undefined || (entry.value.type === 'boolean' && !entry.value.value)) return undefined;
  const fields =
    entry.value.type === 'boolean'
      ? undefined
      : fieldsOf(entry, ['directory', 'lifetime'], 'true, false or an object');
  const directory = stringField(fields?.get('directory')) ?? '/etc/ssh';
  checkTarget(entry, directory, '', '');
  return { directory, lifetimeMs: readLifetime(fields?.get('lifetime')) };
}

function checkTarget(entry: Field, path: string, owner: string, group: string): void {
  if (path.includes('\ufffd')) throw new FieldError(`${entry.path}.directory: contains invalid UTF-8`);
  const [violation] = checkNodeFiles([], [{ path, mode: undefined, owner, group }]);
  if (violation === undefined) return;
  const key = violation.field.replace('directories[0].', '').replace('path', 'directory');
  throw new FieldError(`${entry.path}.${key}: ${violation.description}`);
}

function readNames(field: Field | undefined): string[] | undefined {
  const names = stringsField(field);
  if (field === undefined || names === undefined) return undefined;
  if (names.length === 0 || names.length > maxNames) {
    throw new FieldError(`${field.path}: has ${names.length} names; expected 1 to ${maxNames}`);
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
