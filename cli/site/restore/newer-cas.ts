// Keeps the CAs of a replaced site if they are newer than the backup's. Nodes already trust them, and an old CA may have
// been dropped because its key leaked.

import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.js';
import { parseCertificates } from '../../../shared/tls/certificate-chain.js';
import { keysOf, parseStatements, wouldAccept } from '../../../shared/trust/ca-statement.js';
import { decodeToken } from '../../../shared/trust/compact-token.js';
import {
  type CaKind,
  caKinds,
  type Rotation,
  readRotations,
  rotationSteps,
  rotationsDirectory,
} from '../ca/rotation.js';
import { caFiles, statementsOf } from '../ca/rotation-files.js';
import { members } from '../certs/development.js';
import { reissueSiteCredentials } from '../certs/renew.js';
import { layoutOf, placeOf, siteFile } from '../files.js';
import { caStatementsFile, sitePaths } from '../layout.js';
import { certificatesIn } from '../operators.js';

export interface NewerCas {
  readonly kinds: readonly CaKind[];
  /** The files of those CAs that come from the backup, because the site has no usable copy. */
  readonly stale: readonly string[];
  /** The site's other keys that the backup replaces with different ones. */
  readonly reverted: readonly string[];
}

/** A switch of the site CA reissues these files. */
const issuedFiles = [
  sitePaths.token,
  sitePaths.userData,
  ...members.flatMap(({ name }) => [`certs/${name}.pem`, `certs/${name}-key.pem`]),
];

/** No rotation changes these, so two copies of a site share at least one. */
const otherKeys = [sitePaths.signingKey, sitePaths.secret, sitePaths.digestKey];

/** Copies the newer CAs into the staged site. Damaged files do not prevent the restore. */
export async function keepNewerCas(site: string, staged: string, now: Date): Promise<NewerCas> {
  const keys = [...otherKeys, ...caKinds.map((kind) => caFiles[kind].key)].filter((name) =>
    isUsable(siteFile(site, name)),
  );
  const isShared = (name: string) => textOf(siteFile(site, name)) === textOf(siteFile(staged, name));
  const rotated = keys.some(isShared) ? (ignoreErrors(() => rotatedSince(site, staged)) ?? []) : [];
  const kinds = caKinds.filter(
    (kind) =>
      rotated.includes(kind) || (kind === 'site' && ignoreErrors(() => hasLaterStatement(site, staged))),
  );
  if (rotated.length > 0) copyTree(rotationsDirectory(site), rotationsDirectory(staged));
  const names = kinds.flatMap((kind) => [
    ...Object.values(caFiles[kind]),
    ...(kind === 'site' ? [caStatementsFile, ...issuedFiles] : []),
  ]);
  let stale: string[] = [];
  for (const name of names) {
    const [from, to] = [siteFile(site, name), siteFile(staged, name)];
    if (isUsable(from)) copyTree(from, to);
    else if (existsSync(to) && !ignoreErrors(() => recoverFromRotation(staged, name, rotated)))
      stale.push(name);
  }
  if (stale.some((name) => issuedFiles.includes(name))) {
    const isReissued = await reissueSiteCredentials(staged, now).then(
      () => true,
      () => false,
    );
    if (isReissued) stale = stale.filter((name) => !issuedFiles.includes(name));
  }
  const reverted = keys.filter((name) => !isShared(name)).map((name) => placeOf(name, layoutOf(site)));
  return { kinds, stale: stale.map((name) => placeOf(name, layoutOf(staged))), reverted };
}

function rotatedSince(site: string, staged: string): CaKind[] {
  const known = readRotations(staged);
  const rank = (rotation: Rotation | undefined) => (rotation ? rotationSteps.indexOf(rotation.step) : -1);
  return readRotations(site).flatMap((rotation, index) =>
    rank(rotation) > rank(known[index]) ? rotation.cas : [],
  );
}

/** Rewrites a CA's key or certificates as its last rotation left them. Returns false if that is not possible. */
function recoverFromRotation(staged: string, name: string, rotated: readonly CaKind[]): boolean {
  // If the rotation preceded the backup, the backup's copy is the newer one.
  const kind = rotated.find((each) => Object.values(caFiles[each]).includes(name));
  const rotation = kind && readRotations(staged).findLast(({ cas }) => cas.includes(kind));
  if (!kind || !rotation) return false;
  const { step, directory } = rotation;
  const signing = step === 'add' ? ['old'] : ['new'];
  const trusted = step === 'add' || step === 'switch' ? ['old', 'new'] : ['new'];
  const paths = (name === caFiles[kind].key ? signing : trusted).map((folder) =>
    join(directory, folder, basename(name)),
  );
  if (!paths.every(isUsable)) return false;
  writeFileSync(siteFile(staged, name), paths.map((path) => `${textOf(path)}\n`).join(''));
  return true;
}

/** Covers a renewal of the site CA, and a replacement with `slipway ca trust`. */
function hasLaterStatement(site: string, staged: string): boolean {
  return wouldAccept(statementsOf(site), {
    trustedCas: keysOf(certificatesIn(siteFile(staged, 'certs/ca.pem'))),
    caStatement: statementsOf(staged).at(-1)?.number ?? 0,
  });
}

function isUsable(path: string): boolean {
  const parse = (text: string): unknown => {
    if (path.endsWith('-key.pem')) return /-----END [A-Z ]*PRIVATE KEY-----/.test(text);
    if (path.endsWith('.pem')) return parseCertificates(text).length;
    if (path.endsWith('.json')) return parseStatements(text);
    return path.endsWith('.jwt') ? decodeToken(text) : text;
  };
  return Boolean(ignoreErrors(() => parse(textOf(path))));
}

/** Returns an empty string if the file cannot be read. */
function textOf(path: string): string {
  return ignoreErrors(() => readTextFile(path, maxFileBytes.tls, { regularOnly: true }).trim()) ?? '';
}

/** Follows links and keeps modes. `cpSync` does neither reliably on Node.js 22 and 24. */
function copyTree(from: string, to: string): void {
  const stats = statSync(from, { throwIfNoEntry: false });
  if (stats?.isFile()) {
    // The backup's copy may be read-only.
    rmSync(to, { force: true });
    copyFileSync(from, to);
  } else if (stats?.isDirectory()) {
    mkdirSync(to, { recursive: true, mode: stats.mode });
    for (const name of readdirSync(from)) copyTree(join(from, name), join(to, name));
  }
}
