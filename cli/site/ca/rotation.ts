// Stores a site's CA rotations in certs/rotations/N: the progress, the new CAs in new/, and the retired ones in old/.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { UsageError } from '../../command-error.ts';
import { writeAtomically } from '../../files/write.ts';
import { type CaKind, caKinds, siteDirectories } from '../file-table.ts';

export const rotationSteps = ['add', 'switch', 'drop', 'finish'] as const;

const progressSchema = z.object({
  format: z.literal(1),
  cas: z.array(z.enum(caKinds)).min(1),
  /** The last step that was begun, and when. */
  step: z.enum(rotationSteps),
  at: z.iso.datetime(),
  /** False until the step has written all of its files. */
  written: z.boolean(),
});

export type Rotation = z.infer<typeof progressSchema> & { readonly directory: string };
export type Step = Rotation['step'];

const progressFile = 'progress.json';

/** Returns, for example, `site CA and SSH host CA`. */
export function nameCas(kinds: readonly CaKind[]): string {
  return new Intl.ListFormat('en-GB').format(kinds.map((kind) => `${kind === 'ssh' ? 'SSH host' : kind} CA`));
}

export function rotationsDirectory(site: string): string {
  return join(site, siteDirectories.rotations);
}

/** Returns the site's rotations, oldest first. Only the last can be unfinished. @throws UsageError */
export function readRotations(site: string): Rotation[] {
  const root = rotationsDirectory(site);
  const numbers = existsSync(root) ? readdirSync(root).filter((name) => /^\d+$/.test(name)) : [];
  return numbers
    .sort((a, b) => Number(a) - Number(b))
    .map((number) => {
      const path = join(root, number, progressFile);
      try {
        const progress = progressSchema.parse(JSON.parse(readTextFile(path, maxFileBytes.tls)));
        return { ...progress, directory: join(root, number) };
      } catch (cause) {
        const why = cause instanceof z.ZodError ? 'it is damaged or from a newer version' : messageOf(cause);
        throw new UsageError(`cannot read ${path}: ${why}`, { cause });
      }
    });
}

export async function saveRotation({ directory, ...progress }: Rotation): Promise<void> {
  const text = `${JSON.stringify(progress)}\n`;
  await writeAtomically({ path: join(directory, progressFile), text, isPrivate: false }, true);
}
