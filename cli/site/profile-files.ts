// Finds the files that a profiles file names, without parsing all rows of a large data file.

import { statSync } from 'node:fs';
import {
  type DirectoryLister,
  type FileKind,
  listOnDisk,
  loadProfiles,
  ProfileFiles,
  readBounded,
} from '../../services/provisioner/offline/profiles.ts';
import { ignoreErrors } from '../../shared/errors.ts';

export interface FoundProfileFiles {
  /** The files and the listed directories as the provisioner sees them, without the profiles file itself. */
  readonly paths: readonly string[];
  readonly secretsDirectory: string | undefined;
  /** False if the profiles are invalid. */
  readonly isComplete: boolean;
}

const sampleBytes = 256 << 10;

/** Gives the loader only the first lines of the data file, whose rows name no files. */
class SampledFiles extends ProfileFiles {
  isTruncated = false;

  override async read(name: string, kind: FileKind): Promise<Buffer> {
    const content = await super.read(name, kind);
    if (kind !== 'data' || content.length <= sampleBytes) return content;
    this.isTruncated = true;
    return content.subarray(0, Math.max(0, content.lastIndexOf('\n', sampleBytes)));
  }
}

/** @param onHost converts the provisioner's paths to this host's */
export async function findProfileFiles(
  profiles: string,
  onHost: (path: string) => string,
): Promise<FoundProfileFiles> {
  const paths = new Set<string>();
  const reader = (path: string, limit: number) => {
    if (path !== profiles) paths.add(path);
    return readBounded(onHost(path), limit);
  };
  const lister: DirectoryLister = (path, { root, home }) => {
    if (ignoreErrors(() => statSync(onHost(path)).isDirectory())) paths.add(path);
    return listOnDisk(onHost(path), { root: onHost(root), home: onHost(home) });
  };
  const sample = new SampledFiles(profiles, reader, undefined, lister);
  let isComplete = await canLoad(sample);
  // The sample can end within a quoted cell.
  if (!isComplete && sample.isTruncated)
    isComplete = await canLoad(new ProfileFiles(profiles, reader, undefined, lister));
  return { paths: [...paths], secretsDirectory: sample.secretsDirectory, isComplete };
}

function canLoad(files: ProfileFiles): Promise<boolean> {
  return loadProfiles(files).then(
    () => true,
    () => false,
  );
}
