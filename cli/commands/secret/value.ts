// Reads the value of a secret from a file, a pipe or the keyboard. The provisioner decodes and checks it.

import { createReadStream } from 'node:fs';
import { messageOf } from '../../../shared/errors.js';
import { expandHome } from '../../../shared/files/home.js';
import { maxStoredSecretBytes } from '../../../shared/model/secret-name.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { UsageError } from '../../command-error.js';
import { peek } from '../../files/streams.js';
import { lfsDigestOf } from '../../site/git/lfs.js';
import type { Terminal } from '../../terminal.js';

const prompt = 'Type or paste the value, which is not shown. Then press Enter and Ctrl-D.\n';

/** @param file undefined or "-" for standard input @throws UsageError */
export async function readValue(file: string | undefined, terminal: Terminal): Promise<Buffer> {
  const value = await readBytes(file === '-' ? undefined : file, terminal).catch((cause: unknown) => {
    throw new UsageError(`cannot read the value: ${printable(messageOf(cause))}`, { cause });
  });
  if (lfsDigestOf(value) !== undefined)
    throw new UsageError('the value is a Git LFS pointer instead of its content; run "git lfs pull"');
  if (value.length <= maxStoredSecretBytes) return value;
  throw new UsageError(
    `the value is larger than the limit of ${maxStoredSecretBytes / 1_024} KiB; a file in secrets_dir can have 1 MiB`,
  );
}

/** Stops just beyond the limit, because the input may never end. */
async function readBytes(file: string | undefined, terminal: Terminal): Promise<Buffer> {
  if (file === undefined && terminal.askHidden) return Buffer.from(await terminal.askHidden(prompt));
  const source = file === undefined ? terminal.openInput() : createReadStream(expandHome(file, terminal.env));
  return (await peek(source, maxStoredSecretBytes + 1)).start;
}
