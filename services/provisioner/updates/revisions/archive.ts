// The stored form of a revision's files: gzip of one line of JSON that lists them, followed by their contents.

import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import * as z from 'zod';
import { messageOf } from '../../../../shared/errors.ts';
import { type Bundle, bundleLimits } from '../../content/profiles/bundle.ts';

/** The stored files of a revision cannot be read. */
export class DamagedRevisionError extends Error {
  override readonly name = 'DamagedRevisionError';
  readonly reason = 'REVISION_DAMAGED';
}

const indexSchema = z.object({
  profilesFile: z.string(),
  files: z.array(z.object({ path: z.string(), bytes: z.int().min(0) })),
});

/** Leaves room for the index. */
const maxOutputLength = 2 * bundleLimits.totalBytes;

export function packBundle({ profilesFile, files }: Bundle): Promise<Buffer> {
  const index: z.infer<typeof indexSchema> = {
    profilesFile,
    files: files.map(({ path, content }) => ({ path, bytes: content.length })),
  };
  const contents = files.map(({ content }) => content);
  return promisify(gzip)(Buffer.concat([Buffer.from(`${JSON.stringify(index)}\n`), ...contents]));
}

/** @throws DamagedRevisionError */
export async function unpackBundle(archive: Buffer): Promise<Bundle> {
  try {
    const data = await promisify(gunzip)(archive, { maxOutputLength });
    let offset = data.indexOf('\n') + 1;
    const index = indexSchema.parse(JSON.parse(data.toString('utf8', 0, offset)));
    const files = index.files.map(({ path, bytes }) => {
      offset += bytes;
      return { path, content: data.subarray(offset - bytes, offset) };
    });
    return { profilesFile: index.profilesFile, files };
  } catch (cause) {
    throw new DamagedRevisionError(`its files are damaged: ${messageOf(cause)}`, { cause });
  }
}
