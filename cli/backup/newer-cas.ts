// Keeps the CAs of a replaced site if they succeed those in the backup. Nodes have followed them, and an old CA may have
// been dropped because its key leaked.

import { cpSync, existsSync } from 'node:fs';
import { ignoreErrors } from '../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.js';
import { keysOf, wouldAccept } from '../../shared/trust/ca-statement.js';
import {
  type CaKind,
  caKinds,
  type Rotation,
  readRotations,
  rotationSteps,
  rotationsDirectory,
} from '../ca/rotation.js';
import { caFiles, casOf, currentCa, statementsOf } from '../ca/rotation-files.js';
import { members } from '../certs/development.js';
import { certificatesIn } from '../operator/site.js';
import { layoutOf, placeOf, siteFile } from '../site/files.js';
import { caStatementsFile, sitePaths } from '../site/layout.js';

export interface NewerCas {
  readonly kinds: readonly CaKind[];
  /** The files of those CAs that come from the backup, because the site has no usable copy. */
  readonly stale: readonly string[];
}

/** These files change together with the site CA. */
const siteCaDependents = [
  caStatementsFile,
  sitePaths.token,
  sitePaths.userData,
  ...members.flatMap(({ name }) => [`certs/${name}.pem`, `certs/${name}-key.pem`]),
];

/** Copies the newer CAs into the staged site. Damaged files do not prevent the restore. */
export function keepNewerCas(site: string, staged: string): NewerCas {
  const rotated = caKinds.filter((kind) => ignoreErrors(() => wasRotated(site, staged, kind)));
  const kinds = caKinds.filter(
    (kind) =>
      rotated.includes(kind) || (kind === 'site' && ignoreErrors(() => hasLaterStatement(site, staged))),
  );
  if (rotated.length > 0) copyTree(rotationsDirectory(site), rotationsDirectory(staged));
  const names = kinds.flatMap((kind) => [
    ...Object.values(caFiles[kind]),
    ...(kind === 'site' ? siteCaDependents : []),
  ]);
  const stale: string[] = [];
  for (const name of names) {
    const [from, to] = [siteFile(site, name), siteFile(staged, name)];
    if (looksComplete(from)) copyTree(from, to);
    else if (existsSync(to)) stale.push(placeOf(name, layoutOf(staged)));
  }
  return { kinds, stale };
}

function wasRotated(site: string, staged: string, kind: CaKind): boolean {
  const [known, { signer }] = [readRotations(staged), currentCa(staged, kind)];
  const rank = (rotation: Rotation | undefined) => (rotation ? rotationSteps.indexOf(rotation.step) : -1);
  return readRotations(site).some(
    (rotation, index) =>
      rank(rotation) > rank(known[index]) &&
      rotation.cas.includes(kind) &&
      casOf(rotation, kind).some((each) => each.signer === signer),
  );
}

/** Covers a renewal of the site CA, and a replacement with `slipway ca trust`. */
function hasLaterStatement(site: string, staged: string): boolean {
  return wouldAccept(statementsOf(site), {
    trustedCas: keysOf(certificatesIn(siteFile(staged, 'certs/ca.pem'))),
    caStatement: statementsOf(staged).at(-1)?.number ?? 0,
  });
}

function looksComplete(path: string): boolean {
  const text = ignoreErrors(() => readTextFile(path, maxFileBytes.tls, { regularOnly: true })) ?? '';
  return path.endsWith('.pem')
    ? text.lastIndexOf('-----END') > text.lastIndexOf('-----BEGIN')
    : text.trim() !== '';
}

function copyTree(from: string, to: string): void {
  cpSync(from, to, { recursive: true, dereference: true });
}
