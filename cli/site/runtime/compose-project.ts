// Decides a site's Compose project and data volume, so that two sites never share containers or data.
// The project's name is in .env, because Compose 1 rejects a compose file that has `name`.

import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.js';
import { CommandError } from '../../command-error.js';
import { writeAtomically } from '../../files/write.js';
import { readCompose } from '../compose-file.js';
import { siteFiles, sitePaths } from '../file-table.js';
import { isSite, layoutOf, siteFile } from '../layout.js';

const projectLine = /^[ \t]*(?:export[ \t]+)?COMPOSE_PROJECT_NAME[ \t]*[=:].*\r?\n?/gm;

/** Gives a new site a project of its own, unless its .env names one. Compose would use the directory's name. */
export async function createProject(site: string): Promise<void> {
  if (isCheckout(site)) await adoptProject(site, site);
  else if (!isSite(site)) await setProject(site, projectOf(site) ?? newProject());
}

/**
 * Gives a staged site the project and the volume of the site that it will replace, or new ones.
 *
 * @param isOwnBackup the staged site ran in this directory, so its own apply unless the directory names others
 */
export async function adoptProject(staged: string, site: string, isOwnBackup = false): Promise<void> {
  const isNew = isCheckout(site);
  if (isOwnBackup && (isNew || !ignoreErrors(() => readCompose(site))?.hasIn(['volumes', 'data'])))
    return setProject(staged, projectOf(site) ?? projectOf(staged));

  const replaced = isNew ? undefined : readCompose(site);
  const document = readCompose(staged);
  if (document?.has('services')) {
    if (document.hasIn(['volumes', 'data']))
      document.setIn(['volumes', 'data'], isNew ? { name: randomName() } : volumeOf(site));
    if (replaced?.has('name')) document.set('name', replaced.get('name'));
    else document.delete('name');
    writeFileSync(join(staged, sitePaths.compose), String(document));
  }
  // An existing site without the variable keeps the project that Compose has chosen for it.
  const isExisting = replaced !== undefined || (layoutOf(site) === 'compose' && isSite(site));
  await setProject(staged, projectOf(site) ?? (isExisting && !isNew ? undefined : newProject()));
}

/** Returns the definition of the site's data volume, or a new one if it has no compose file. */
export function volumeOf(directory: string): object {
  const document = readCompose(directory);
  if (document?.contents === null)
    throw new CommandError(
      `${join(directory, sitePaths.compose)} is empty. Restore it, or delete it to use a new data volume, which lacks the retirements and revocations since the backup.`,
    );
  return document ? (document.toJS()?.volumes?.data ?? {}) : { name: randomName() };
}

/** Returns true for a git clone of a site: it has the original's compose file, but neither its keys nor its .env. */
function isCheckout(site: string): boolean {
  const ignored = siteFiles.filter(({ path, isSecret }) => isSecret || path === sitePaths.composeEnv);
  return isSite(site) && !ignored.some(({ path }) => existsSync(siteFile(site, path)));
}

function randomName(): string {
  return `slipway-${randomBytes(4).toString('hex')}`;
}

function newProject(): string {
  return `COMPOSE_PROJECT_NAME=${randomName()}`;
}

/** Returns the line of .env that names the project. */
function projectOf(site: string): string | undefined {
  const line = readEnv(site).match(projectLine)?.at(-1)?.trim() ?? '';
  // Compose treats an empty value as none.
  return /[=:]\s*["']?[\w$]/.test(line) ? line : undefined;
}

/** Replaces or removes the line that names the project, and keeps the other variables. */
async function setProject(site: string, line: string | undefined): Promise<void> {
  if (line === projectOf(site)) return;
  const others = readEnv(site).replace(projectLine, '');
  const text = line === undefined ? others : `${line}\n${others}`;
  // Compose reads this file as the calling user, which need not be the site's owner.
  await writeAtomically({ path: join(site, sitePaths.composeEnv), text, isPrivate: false }, true);
}

/** @throws CommandError */
function readEnv(site: string): string {
  const path = join(site, sitePaths.composeEnv);
  try {
    return existsSync(path) ? readTextFile(path, maxFileBytes.configuration, { regularOnly: true }) : '';
  } catch (cause) {
    throw new CommandError(
      `cannot read ${path}, which names the site's Compose project: ${messageOf(cause)}`,
      { cause },
    );
  }
}
