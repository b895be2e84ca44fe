// Keeps the CAs of a replaced site if they are newer than the backup's. Nodes already trust them, and an old CA may have
// been dropped because its key leaked.

import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { keysOf, wouldAccept } from '../../../shared/trust/ca-statement.ts';
import { recoverApprovals } from '../ca/approvals.ts';
import { type Rotation, readRotations, rotationSteps, rotationsDirectory } from '../ca/rotation.ts';
import { statementsOf } from '../ca/rotation-files.ts';
import { assertReissuable, reissueSiteCredentials } from '../certs/renew.ts';
import type { RevocationLookup } from '../certs/revocation-lookup.ts';
import type { SiteFile } from '../file-table.ts';
import { type CaKind, caKinds, filesOfCa, siteFiles, sitePaths } from '../file-table.ts';
import { layoutOf, placeOf, siteFile } from '../layout.ts';
import { certificatesIn } from '../operators.ts';

export interface NewerCas {
  readonly kinds: readonly CaKind[];
  /** The files of those CAs that come from the backup, because the site has no usable copy. */
  readonly stale: readonly string[];
  /** The site's other keys that the backup replaces with different ones. */
  readonly reverted: readonly string[];
}

/** Copies the newer CAs into the staged site. Damaged files do not prevent the restore. */
export async function keepNewerCas(
  site: string,
  staged: string,
  now: Date,
  revocations: RevocationLookup,
): Promise<NewerCas> {
  const caKeys = caKinds.map((kind) => filesOfCa(kind).key);
  const keys = siteFiles
    .filter(({ path, restore }) => restore === 'fixed-key' || caKeys.includes(path))
    .filter((file) => isUsable(siteFile(site, file.path), file));
  const isShared = ({ path }: SiteFile) => textOf(siteFile(site, path)) === textOf(siteFile(staged, path));
  const rotated = keys.some(isShared) ? (ignoreErrors(() => rotatedSince(site, staged)) ?? []) : [];
  const kinds = caKinds.filter(
    (kind) =>
      rotated.includes(kind) || (kind === 'site' && ignoreErrors(() => hasLaterStatement(site, staged))),
  );
  if (rotated.length > 0) copyTree(rotationsDirectory(site), rotationsDirectory(staged));
  const newer = siteFiles.filter(({ restore }) =>
    restore === 'issued' ? kinds.includes('site') : kinds.some((kind) => restore === `${kind}-ca`),
  );
  let stale: SiteFile[] = [];
  for (const file of newer) {
    const from = siteFile(site, file.path);
    const to = siteFile(staged, file.path);
    if (isUsable(from, file)) copyTree(from, to);
    else if (file.isFromRotation) rmSync(to, { force: true });
    else if (existsSync(to) && !ignoreErrors(() => recoverFromRotation(staged, file, rotated)))
      stale.push(file);
  }
  await recoverApprovals(staged);
  if (stale.some(({ restore }) => restore === 'issued')) {
    await assertReissuable(staged, revocations);
    const isReissued = await reissueSiteCredentials(staged, now, revocations).then(
      () => true,
      () => false,
    );
    if (isReissued) stale = stale.filter(({ restore }) => restore !== 'issued');
  }
  const reverted = keys.filter((file) => !isShared(file)).map(({ path }) => placeOf(path, layoutOf(site)));
  return { kinds, stale: stale.map(({ path }) => placeOf(path, layoutOf(staged))), reverted };
}

function rotatedSince(site: string, staged: string): CaKind[] {
  const known = readRotations(staged);
  const rank = (rotation: Rotation | undefined) => (rotation ? rotationSteps.indexOf(rotation.step) : -1);
  return readRotations(site).flatMap((rotation, index) =>
    rank(rotation) > rank(known[index]) ? rotation.cas : [],
  );
}

/** Rewrites a CA's key or certificates as its last rotation left them. Returns false if that is not possible. */
function recoverFromRotation(staged: string, file: SiteFile, rotated: readonly CaKind[]): boolean {
  const name = file.path;
  // If the rotation preceded the backup, the backup's copy is the newer one.
  const kind = rotated.find((each) => Object.values(filesOfCa(each)).includes(name));
  const rotation = kind && readRotations(staged).findLast(({ cas }) => cas.includes(kind));
  if (!kind || !rotation) return false;
  const { step, directory } = rotation;
  const signing = step === 'add' ? ['old'] : ['new'];
  const trusted = step === 'add' || step === 'switch' ? ['old', 'new'] : ['new'];
  const paths = (name === filesOfCa(kind).key ? signing : trusted).map((folder) =>
    join(directory, folder, basename(name)),
  );
  if (!paths.every((path) => isUsable(path, file))) return false;
  writeFileSync(siteFile(staged, name), paths.map((path) => `${textOf(path)}\n`).join(''));
  return true;
}

/** Covers a renewal of the site CA, and a replacement with `slipway ca trust`. */
function hasLaterStatement(site: string, staged: string): boolean {
  return wouldAccept(statementsOf(site), {
    trustedCas: keysOf(certificatesIn(siteFile(staged, sitePaths.siteCa))),
    caStatement: statementsOf(staged).at(-1)?.number ?? 0,
  });
}

function isUsable(path: string, { validate }: SiteFile): boolean {
  return ignoreErrors(() => validate(textOf(path))) ?? false;
}

/** Returns an empty string if the file cannot be read. */
function textOf(path: string): string {
  return ignoreErrors(() => readTextFile(path, maxFileBytes.tls, { regularOnly: true }).trim()) ?? '';
}

/** Follows links and keeps modes. Skips a dangling link, on which `cpSync` would fail. */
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
