// Recognises the files of a site that must never be published with its profiles.

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { ignoreErrors } from '../../shared/errors.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { services, siteDirectories, siteFiles } from './file-table.ts';
import { hostPathOf, siteFile } from './layout.ts';
import { readSettingPaths } from './settings.ts';

export class PrivateFiles {
  readonly #paths: readonly string[];

  /** @param site an absolute path */
  constructor(site: string) {
    const standard = siteFiles.filter(({ isSecret }) => isSecret).map(({ path }) => siteFile(site, path));
    const copies = [siteDirectories.rotations, siteDirectories.replaced].map((name) => siteFile(site, name));
    const configured = services
      .flatMap((service) => readSettingPaths(site, service, site))
      .filter(({ isSecret }) => isSecret)
      .map(({ path }) => hostPathOf(site, path));
    this.#paths = [...standard, ...copies, ...configured].flatMap(
      (path) => ignoreErrors(() => realpathSync(path)) ?? [],
    );
  }

  /** Returns true if the file is one of them, or is in one of the directories. */
  has(realPath: string): boolean {
    return this.#paths.some((path) => isWithin(realPath, path));
  }

  /** Returns true if one of the files has this content, as with a hard link or a copy of a key. It reads those of that size. */
  hasCopyOf(content: Buffer): boolean {
    return this.#paths.some((path) => hasContent(path, content));
  }
}

function hasContent(path: string, content: Buffer): boolean {
  const isEqual = () => statSync(path).size === content.length && readFileSync(path).equals(content);
  return content.length > 0 && ignoreErrors(isEqual) === true;
}
