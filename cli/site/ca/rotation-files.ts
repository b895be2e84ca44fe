// Reads a site's CAs, creates their successors, and computes the files that each step of a rotation must write.

import { createPublicKey, hash, type X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtempDisposable, rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import {
  parsePrivateKey,
  parseSshAuthority,
  sshPublicKeyOf,
} from '../../../services/provisioner/offline/authorities.ts';
import { messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import type { Authority } from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import { isSelfSigned, parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import {
  type CaStatement,
  formatStatements,
  keysOf,
  parseStatements,
  signStatement,
} from '../../../shared/trust/ca-statement.ts';
import { CommandError } from '../../command-error.ts';
import { type NewFile, writeAtomically } from '../../files/write.ts';
import { createAuthorities } from '../certs/authorities.ts';
import { createSiteAuthority } from '../certs/development.ts';
import type { CaKind } from '../file-table.ts';
import { filesOfCa, sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { nameCas, type Rotation, rotationsDirectory, saveRotation } from './rotation.ts';

export interface StoredCa {
  readonly keyText: string;
  /** Identifies the key, like Authority.signer in the API. */
  readonly signer: string;
  readonly bundle: readonly X509Certificate[];
  /** The key's certificates. A renewed CA has several. */
  readonly own: readonly X509Certificate[];
}

export function cannotRotate(kind: CaKind, why: string): CommandError {
  return new CommandError(
    `cannot rotate the ${nameCas([kind])}: ${why}. Name only the other CAs (site, node, ssh), or see "Your own CA" in docs/guides/manage-credentials.md`,
  );
}

/** Reads the CA that the site uses. @throws CommandError */
export function currentCa(site: string, kind: CaKind): StoredCa {
  return readCa(kind, (name) => siteFile(site, name));
}

/** Reads the two CAs of a rotation. @throws CommandError */
export function casOf(rotation: Rotation, kind: CaKind): [old: StoredCa, next: StoredCa] {
  const old = readCa(kind, (name) => join(rotation.directory, 'old', basename(name)));
  return [old, newCaOf(rotation, kind)];
}

/** Reads the CA that a rotation introduces. @throws CommandError */
export function newCaOf({ directory }: Rotation, kind: CaKind): StoredCa {
  return readCa(kind, (name) => join(directory, 'new', basename(name)));
}

/** Returns the SSH host CAs of a rotation while clients need both. */
export function sshKeysOf(rotation: Rotation | undefined): string[] {
  const hasBoth = rotation?.cas.includes('ssh') && ['add', 'switch'].includes(rotation.step);
  return rotation && hasBoth ? casOf(rotation, 'ssh').map(({ signer }) => signer) : [];
}

/** @throws CommandError */
export function statementsOf(site: string): CaStatement[] {
  const path = siteFile(site, sitePaths.caStatements);
  return existsSync(path) ? parseFile('site', path, parseStatements) : [];
}

/** @throws CommandError unless Slipway created the CA, because a self-signed one must not replace any other */
export function assertReplaceable(kind: CaKind, { own }: StoredCa, loaded: Authority | undefined): void {
  // The settings may name other files than those that `init` wrote.
  const inUse = parseCertificates(loaded?.trusted.join('') ?? '').filter(
    (each) => keySha256(each) === loaded?.signer,
  );
  if (kind !== 'ssh' && inUse.length === 0)
    throw cannotRotate(kind, 'the provisioner uses an intermediate CA');
  const outside = [...own, ...inUse].find(
    (each) => !isSelfSigned(each) || !each.subject?.startsWith('CN=Slipway '),
  );
  if (outside !== undefined)
    throw cannotRotate(kind, `${JSON.stringify(outside.subject ?? '')} is an intermediate or outside CA`);
}

/** Creates the new CAs and copies the old ones. The directory appears completely or not at all. */
export async function createRotation(
  site: string,
  cas: CaKind[],
  last: Rotation | undefined,
  now: Date,
): Promise<Rotation> {
  const root = rotationsDirectory(site);
  await mkdir(root, { recursive: true });
  await using temporary = await mkdtempDisposable(join(root, 'draft-'));
  const draft = temporary.path;
  const directory = join(root, String(Number(basename(last?.directory ?? '0')) + 1));
  const rotation: Rotation = {
    format: 1,
    cas,
    step: 'add',
    at: now.toISOString(),
    written: false,
    directory: draft,
  };
  await createAuthorities(join(draft, 'new'), now);
  await createSiteAuthority({ directory: join(draft, 'new'), now });
  await mkdir(join(draft, 'old'));
  for (const name of cas.flatMap((kind) => Object.values(filesOfCa(kind)))) {
    const text = readTextFile(siteFile(site, name), maxFileBytes.tls);
    await writeAtomically({ path: join(draft, 'old', basename(name)), text, isPrivate: true }, false);
  }
  // A rotation whose first step is impossible must not begin.
  missingWrites(site, rotation);
  await saveRotation(rotation);
  // Fails if a concurrent call was first.
  await rename(draft, directory);
  return { ...rotation, directory };
}

/** Returns the writes that bring the site to the rotation's step. Unrelated CAs stay. @throws CommandError */
export function missingWrites(site: string, rotation: Rotation): NewFile[] {
  const { step } = rotation;
  const writes: NewFile[] = [];
  const write = (name: string, text: string, isPrivate = false) =>
    writes.push({ path: siteFile(site, name), text, isPrivate });
  for (const kind of rotation.cas) {
    const [current, [old, next], { key, bundle }] = [
      currentCa(site, kind),
      casOf(rotation, kind),
      filesOfCa(kind),
    ];
    if (current.signer !== old.signer && current.signer !== next.signer)
      throw new CommandError(
        `${siteFile(site, key)} was replaced during the rotation. Move it aside, and restore it from ${rotation.directory}`,
      );
    /** Returns undefined if the list needs no change. */
    const changed = (cas: readonly X509Certificate[]) => {
      const kept = cas.filter(
        (each) => step === 'add' || step === 'switch' || keySha256(each) !== old.signer,
      );
      if (!keysOf(kept).includes(next.signer)) return [...kept, ...next.own];
      return kept.length < cas.length ? kept : undefined;
    };
    const certificates = changed(current.bundle);
    if (bundle && certificates) write(bundle, certificates.join(''));
    if (step !== 'add' && current.signer !== next.signer) write(key, next.keyText, true);
    if (kind !== 'site') continue;
    const earlier = statementsOf(site);
    const cas = changed(earlier.at(-1)?.cas ?? old.own);
    if (cas) write(sitePaths.caStatements, withStatement(earlier, cas, [old, next]));
  }
  return writes;
}

/** Signs with the first of the CAs that stays trusted. */
function withStatement(earlier: CaStatement[], cas: X509Certificate[], signers: StoredCa[]): string {
  try {
    const { keyText = '', own: [authority] = [] } =
      signers.find(({ signer }) => keysOf(cas).includes(signer)) ?? {};
    if (authority === undefined) throw new Error('it lists no CA of the rotation');
    const content = { number: (earlier.at(-1)?.number ?? 0) + 1, cas };
    const text = formatStatements([
      ...earlier,
      signStatement(content, authority, parsePrivateKey(keyText, 'the key')),
    ]);
    // Applies the checks and limits of the nodes.
    parseStatements(text);
    return text;
  } catch (cause) {
    throw cannotRotate('site', `nodes would reject the next statement: ${messageOf(cause)}`);
  }
}

function readCa(kind: CaKind, pathOf: (name: string) => string): StoredCa {
  const files = filesOfCa(kind);
  const bundle = files.bundle ? parseFile(kind, pathOf(files.bundle), parseCertificates) : [];
  return parseFile(kind, pathOf(files.key), (keyText) => {
    if (files.bundle === undefined)
      return { keyText, signer: sshPublicKeyOf(parseSshAuthority(keyText)), bundle, own: [] };
    const key = createPublicKey(parsePrivateKey(keyText, 'the file'));
    const signer = hash('sha256', key.export({ type: 'spki', format: 'der' }));
    const own = bundle.filter((each) => keySha256(each) === signer);
    if (own.length === 0) throw new Error(`it matches no certificate in ${pathOf(files.bundle)}`);
    return { keyText, signer, bundle, own };
  });
}

function parseFile<T>(kind: CaKind, path: string, parse: (text: string) => T): T {
  try {
    return parse(readTextFile(path, maxFileBytes.tls));
  } catch (error) {
    throw cannotRotate(kind, existsSync(path) ? `${path}: ${messageOf(error)}` : `${path} is missing`);
  }
}
