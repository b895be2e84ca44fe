// Decides a site's Compose project and data volume, so that two sites never share containers or data.
// Both names are in .env, which git ignores, so a clone has neither. A compose file may also name its volume itself.

import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { CommandError } from '../../command-error.ts';
import { writeAtomically } from '../../files/write.ts';
import { readCompose } from '../compose-file.ts';
import { siteFiles, sitePaths } from '../file-table.ts';
import { isSite, layoutOf, siteFile } from '../layout.ts';

const projectVariable = 'COMPOSE_PROJECT_NAME';
const volumeVariable = 'SLIPWAY_DATA_VOLUME';
type Variable = typeof projectVariable | typeof volumeVariable;

/** Compose refuses every command without the variable, instead of using another site's volume or an empty one. */
const volumeFromEnv = {
  name: `\${${volumeVariable}:?missing from .env. A git clone has no volume. If this is the site itself, take .env from its backup}`,
};

/**
 * Gives a new site a project and a volume of its own, unless its .env names them. Compose would use the directory's name.
 *
 * @throws CommandError if an existing site has lost the name of its volume
 */
export async function createProject(site: string): Promise<void> {
  if (isCheckout(site)) return await adoptProject(site, site);
  const volume = volumeLineFor(site);
  await setLine(site, volumeVariable, volume);
  if (!isSite(site))
    await setLine(site, projectVariable, lineOf(site, projectVariable) ?? newLine(projectVariable));
}

/**
 * Gives a staged site the project and the volume of the site that it will replace, or new ones.
 *
 * @param isOwnBackup the staged site ran in this directory, so its own apply unless the directory names others
 * @throws CommandError if the replaced site's volume is unknown
 */
export async function adoptProject(staged: string, site: string, isOwnBackup = false): Promise<void> {
  const isNew = isCheckout(site);
  if (isOwnBackup && (isNew || !ignoreErrors(() => namesVolume(site)))) {
    for (const variable of [volumeVariable, projectVariable] as const)
      await setLine(staged, variable, lineOf(site, variable) ?? lineOf(staged, variable));
    return;
  }

  const replaced = isNew ? undefined : readCompose(site);
  const volume = isNew ? newLine(volumeVariable) : volumeLineFor(site);
  const document = readCompose(staged);
  if (document?.has('services')) {
    if (document.hasIn(['volumes', 'data']))
      document.setIn(['volumes', 'data'], isNew ? volumeFromEnv : volumeOf(site));
    if (replaced?.has('name')) document.set('name', replaced.get('name'));
    else document.delete('name');
    writeFileSync(join(staged, sitePaths.compose), document.toString({ lineWidth: 0 }));
  }
  // An existing site without the variable keeps the project that Compose has chosen for it.
  const isExisting = replaced !== undefined || (layoutOf(site) === 'compose' && isSite(site));
  const fallback = isExisting && !isNew ? undefined : newLine(projectVariable);
  const project = lineOf(site, projectVariable) ?? fallback;
  await setLine(staged, volumeVariable, volume);
  await setLine(staged, projectVariable, project);
}

/** Returns the definition of the site's data volume, or that of a new site if it has no compose file. */
export function volumeOf(directory: string): object {
  const document = readCompose(directory);
  if (document?.contents === null)
    throw new CommandError(
      `${join(directory, sitePaths.compose)} is empty. Restore it, or delete it to use a new data volume, which lacks the retirements and revocations since the backup.`,
    );
  return document ? (document.toJS()?.volumes?.data ?? {}) : volumeFromEnv;
}

function takesVolumeFromEnv(site: string): boolean {
  return JSON.stringify(volumeOf(site)).includes(volumeVariable);
}

/** Returns true if the compose file defines the data volume, and .env has its name if that is needed. */
function namesVolume(site: string): boolean {
  if (!readCompose(site)?.hasIn(['volumes', 'data'])) return false;
  return !takesVolumeFromEnv(site) || lineOf(site, volumeVariable) !== undefined;
}

/** Returns the line of .env that names the volume, if the compose file needs one. @throws CommandError if it is lost */
function volumeLineFor(site: string): string | undefined {
  const line = lineOf(site, volumeVariable);
  if (line !== undefined || !takesVolumeFromEnv(site)) return line;
  if (!existsSync(join(site, sitePaths.compose)) || !hasSecrets(site)) return newLine(volumeVariable);
  throw new CommandError(
    `${join(site, sitePaths.composeEnv)} does not set ${volumeVariable}, which names the site's data volume. Nothing was changed. ` +
      `Take that file from a backup, or set ${volumeVariable} and ${projectVariable} in it; "docker volume ls" and "docker volume inspect" show both.`,
  );
}

/** Returns true for a git clone of a site: it has the original's compose file, but neither its keys nor its .env. */
function isCheckout(site: string): boolean {
  return isSite(site) && !hasSecrets(site) && !existsSync(join(site, sitePaths.composeEnv));
}

function hasSecrets(site: string): boolean {
  return siteFiles.some(({ path, isSecret }) => isSecret && existsSync(siteFile(site, path)));
}

function newLine(variable: Variable): string {
  return `${variable}=slipway-${randomBytes(4).toString('hex')}`;
}

function linesSetting(variable: Variable): RegExp {
  return new RegExp(String.raw`^[ \t]*(?:export[ \t]+)?${variable}[ \t]*[=:].*\r?\n?`, 'gm');
}

/** Returns the line of .env that sets the variable. */
function lineOf(site: string, variable: Variable): string | undefined {
  const line = readEnv(site).match(linesSetting(variable))?.at(-1)?.trim() ?? '';
  // Compose treats an empty value as none.
  return /[=:]\s*["']?[\w$]/.test(line) ? line : undefined;
}

/** Replaces or removes the line that sets the variable, and keeps the other variables. */
async function setLine(site: string, variable: Variable, line: string | undefined): Promise<void> {
  if (line === lineOf(site, variable)) return;
  const others = readEnv(site).replace(linesSetting(variable), '');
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
      `cannot read ${path}, which names the site's Compose project and volume: ${messageOf(cause)}`,
      { cause },
    );
  }
}
