// Encodes and decodes the SSH wire format (RFC 4251, section 5) and OpenSSH public key lines.

import { hash } from 'node:crypto';

/** The host key types that can be certified, each with the number of fields after its name. */
const keyFields: Readonly<Record<string, number>> = {
  'ssh-ed25519': 1,
  'ecdsa-sha2-nistp256': 2,
  'ecdsa-sha2-nistp384': 2,
  'ecdsa-sha2-nistp521': 2,
  'ssh-rsa': 2,
};

/** The names of host key files, in order of preference. */
export const hostKeyNames = ['ssh_host_ed25519_key', 'ssh_host_ecdsa_key', 'ssh_host_rsa_key'] as const;

export interface SshPublicKey {
  readonly type: string;
  /** The fields after the type's name. */
  readonly fields: readonly Buffer[];
}

/** Encodes each value with its length, and concatenates them. */
export function sshStrings(...values: readonly (string | Uint8Array)[]): Buffer {
  return Buffer.concat(
    values.flatMap((value) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(Buffer.byteLength(value));
      return [length, Buffer.from(value)];
    }),
  );
}

/** Decodes as many complete strings as the bytes begin with. */
export function splitSshStrings(bytes: Buffer): Buffer[] {
  const strings: Buffer[] = [];
  for (let at = 0; at + 4 <= bytes.length;) {
    const end = at + 4 + bytes.readUInt32BE(at);
    if (end > bytes.length) break;
    strings.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return strings;
}

/** Returns the key's line, without a comment. */
export function formatSshKey({ type, fields }: SshPublicKey): string {
  return `${type} ${sshStrings(type, ...fields).toString('base64')}`;
}

/**
 * Parses the content of a .pub file. Extra fields are rejected, because they would become fields of a certificate.
 *
 * @returns undefined if it is not an Ed25519, ECDSA or RSA public key
 */
export function parseSshKey(line: string): SshPublicKey | undefined {
  const [, type = '', base64 = ''] = /^\s*(\S{1,32})[ \t]+(\S{1,4096})(?:\s|$)/.exec(line) ?? [];
  const key = { type, fields: splitSshStrings(Buffer.from(base64, 'base64')).slice(1) };
  return keyFields[type] === key.fields.length && formatSshKey(key) === `${type} ${base64}` ? key : undefined;
}

/** Returns the fingerprint of an encoded public key, as ssh-keygen prints it. */
export function sshFingerprint(key: Buffer): string {
  return `SHA256:${hash('sha256', key, 'base64').replace(/=+$/, '')}`;
}

export interface SshCertificate {
  readonly key: SshPublicKey;
  /** Decimal. */
  readonly serial: string;
  readonly principals: readonly string[];
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly expiresAt: number;
  /** The fingerprint of the CA. */
  readonly issuer: string;
}

/** Parses the content of a -cert.pub file, whose format is in OpenSSH's PROTOCOL.certkeys. @throws Error if it is malformed */
export function parseSshCertificate(line: string): SshCertificate {
  const [, type = '', base64 = ''] =
    /^\s*(\S{1,32})-cert-v01@openssh\.com[ \t]+(\S{1,16384})/.exec(line) ?? [];
  let rest = Buffer.from(base64, 'base64');
  const bytes = (length: number) => {
    if (length > rest.length) throw new Error('the SSH certificate is truncated');
    const taken = rest.subarray(0, length);
    rest = rest.subarray(length);
    return taken;
  };
  const string = () => bytes(bytes(4).readUInt32BE());
  const strings = (length: number) => Array.from({ length }, string);
  const time = () => Number(bytes(8).readBigUInt64BE()) * 1_000;
  // The type and a nonce precede the key. The serial number, the kind, the ID and the principals follow it.
  const fields = strings(2 + (keyFields[type] ?? 0)).slice(2);
  const serial = bytes(12).readBigUInt64BE().toString();
  string();
  const principals = splitSshStrings(string()).map(String);
  const [notBefore, expiresAt] = [time(), time()];
  // The options, the extensions and a reserved field precede the CA's key, and the signature follows it.
  const [, , , authority = Buffer.of()] = strings(5);
  return {
    key: { type, fields },
    serial,
    principals,
    notBefore,
    expiresAt,
    issuer: sshFingerprint(authority),
  };
}
