// Checks that the keys, server token and certificates on a node's disk match and have the right permissions.

import { dirname, join } from 'node:path';
import type { Files } from '../../../shared/agent/state/files.ts';
import { matchesPrivateKey, publicKeyOfSeed, publicKeyOfToken } from '../../../shared/agent/state/keys.ts';
import {
  certificateName,
  csrFile,
  csrKeyFile,
  privateKeyName,
  seedFile,
  serverTokenFile,
  sslFolder,
} from '../../../shared/agent/state/layout.ts';
import { tryParseCertificate } from '../../../shared/tls/certificate-chain.ts';

/** Reads a file relative to the node's directory. Returns undefined if it does not exist. */
export type ReadFile = (path: string) => Promise<string | undefined>;

let last: { readonly seed: string; readonly publicKey: string | undefined } | undefined;

/** Simulations check the same seed many times, and deriving its key is slow. */
function cachedPublicKey(seed: string): string | undefined {
  if (last?.seed !== seed) last = { seed, publicKey: publicKeyOfSeed(seed) };
  return last.publicKey;
}

/** @param certificates the paths at which the node may have certificates */
export async function findKeyMismatches(read: ReadFile, certificates: readonly string[]): Promise<string[]> {
  const problems: string[] = [];
  const seed = await read(seedFile);
  const token = await read(serverTokenFile);
  const publicKey = seed === undefined ? undefined : cachedPublicKey(seed);
  if (seed !== undefined && publicKey === undefined) problems.push(`${seedFile} is not a valid seed`);
  if (token !== undefined && (publicKey === undefined || publicKeyOfToken(token) !== publicKey)) {
    problems.push(`${serverTokenFile} does not match ${seedFile}`);
  }
  for (const path of new Set([...certificates, `${sslFolder}/${certificateName}`])) {
    const keyPath = join(dirname(path), privateKeyName);
    const [certificate, key] = [await read(path), await read(keyPath)];
    if (certificate === undefined || key === undefined) continue;
    const parsed = tryParseCertificate(certificate);
    if (parsed === undefined) problems.push(`${path} is not a valid certificate`);
    else if (!matchesPrivateKey(parsed, key)) problems.push(`${path} does not match ${keyPath}`);
  }
  return problems;
}

const keyModes = [
  [seedFile, 0o600],
  [csrKeyFile, 0o600],
  [csrFile, 0o644],
  [sslFolder, 0o700],
] as const;

/** Checks the permissions of the node's own keys. */
export async function findWrongKeyModes(directory: string, files: Files): Promise<string[]> {
  const problems: string[] = [];
  for (const [path, expected] of keyModes) {
    problems.push(...modeProblem(path, expected, await files.mode(join(directory, path))));
  }
  return problems;
}

/** Returns a problem if the file exists and has the wrong permissions. */
export function modeProblem(path: string, expected: number, mode: number | undefined): string[] {
  if (mode === undefined || mode === expected) return [];
  return [`${path} has mode ${formatMode(mode)} instead of ${formatMode(expected)}`];
}

function formatMode(mode: number): string {
  return mode.toString(8).padStart(4, '0');
}
