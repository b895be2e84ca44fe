// Finds the permissions that keep a service from reading files of its site.

import { constants, existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isWithin } from '../../../shared/model/file-rules.ts';
import type { Service } from '../file-table.ts';
import { layoutOf } from '../layout.ts';
import type { UsedFile } from '../used-files.ts';
import { deniedPermissions, type Permission } from './probe.ts';
import { type ServiceUser, serviceUser } from './service-user.ts';

export type NeededFile = Pick<UsedFile, 'path' | 'isProgram'>;

export class ServiceAccess {
  readonly user: ServiceUser;
  /** The real paths of the directories that the service sees: a container's mounts, or the root. */
  readonly #tops: readonly string[];

  /** Returns undefined if the service's user is unknown, as in a site whose services are started by hand. */
  static of(site: string, service: Service): ServiceAccess | undefined {
    const user = serviceUser(site, service);
    if (user === undefined) return undefined;
    const tops = layoutOf(site) === 'compose' ? [join(site, 'public'), join(site, service)] : ['/'];
    return new ServiceAccess(
      user,
      tops.map((top) => realpathSync(top)),
    );
  }

  private constructor(user: ServiceUser, tops: readonly string[]) {
    this.user = user;
    this.#tops = tops;
  }

  /** Returns true if the file exists in a directory that the service sees. */
  sees(path: string): boolean {
    return existsSync(path) && this.#tops.some((top) => isWithin(realpathSync(path), top));
  }

  /** Returns the first missing permission on the way to each file that the service sees but cannot read. */
  findDenied<File extends NeededFile>(files: readonly File[]): Map<File, Permission> {
    const needs = new Map(
      files.filter(({ path }) => this.sees(path)).map((file) => [file, permissionsFor(file)]),
    );
    const all = [...needs.values()].flat();
    const denied = new Set(
      this.#tops.flatMap((top) =>
        deniedPermissions(
          this.user,
          top,
          all.filter(({ path }) => isWithin(path, top)),
        ),
      ),
    );
    const found = new Map<File, Permission>();
    for (const [file, permissions] of needs) {
      const first = permissions.find((each) => denied.has(each));
      if (first !== undefined) found.set(file, first);
    }
    return found;
  }
}

/** Lists the directories to enter, outermost first, and then the file. A link adds the directories of its target. */
function permissionsFor({ path, isProgram }: NeededFile): Permission[] {
  const { R_OK, X_OK } = constants;
  const real = realpathSync(path);
  const directories = new Set([realpathSync(dirname(path)), dirname(real)].flatMap(withParents));
  return [
    ...[...directories].map((directory) => ({ path: directory, bits: X_OK })),
    { path: real, bits: isProgram || statSync(real).isDirectory() ? R_OK | X_OK : R_OK },
  ];
}

function withParents(directory: string): string[] {
  return directory === '/' ? [] : [...withParents(dirname(directory)), directory];
}
