// Defines the access file that `slipway operator add` writes, and imports it as a context.

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { Contexts } from '../../client/contexts.js';
import { parseAddresses } from '../../client/settings.js';
import { ignoreErrors } from '../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.js';
import { tryParseCertificate } from '../../shared/tls/certificate-chain.js';
import { checkTlsTexts } from '../../shared/tls/tls-material.js';
import { CommandError, UsageError } from '../command-error.js';
import { readText } from '../files/read.js';
import { writeAtomically } from '../files/write.js';
import type { Terminal } from '../terminal.js';
import { saveContext } from './context-store.js';

const schema = z.object({
  format: z.literal(1),
  name: z.string(),
  provisioner: z.string(),
  discovery: z.string(),
  ca: z.string(),
  cert: z.string(),
  key: z.string(),
});

export type AccessFile = z.infer<typeof schema>;

/** Returns undefined for any other text. The parser's message is dropped, because it could quote the key. */
export function parseAccessFile(text: string): AccessFile | undefined {
  return ignoreErrors(() => schema.parse(JSON.parse(text)));
}

/** Validates the file, copies its credentials to the contexts' directory, and saves a context for them. */
export async function importAccessFile(
  path: string,
  options: { readonly name?: string; readonly force?: true },
  terminal: Terminal,
): Promise<{ name: string; isCurrent: boolean }> {
  const access = parseAccessFile(await readText(path, 'an access file', terminal));
  if (access === undefined)
    throw new UsageError(`${path} is not a complete access file of format 1 from "slipway operator add"`);
  const part = (text: string) => ({ path, text });
  const texts = { cert: part(access.cert), key: part(access.key), ca: part(access.ca) };
  checkTlsTexts(texts, terminal.now().getTime(), ['clientAuth']);

  const { name = access.name } = options;
  const contexts = Contexts.required(terminal.env);
  const directory = contexts.fileOf(name).replace(/json$/, 'tls');
  const context = {
    provisioner: parseAddresses('provisioner', access.provisioner, path).join(),
    discovery: parseAddresses('discovery', access.discovery, path).join(),
    tls_cert: join(directory, 'cert.pem'),
    tls_key: join(directory, 'key.pem'),
    tls_ca: join(directory, 'ca.pem'),
  };
  const isRenewal = () => {
    const { provisioner, tls_cert } = contexts.read(name);
    if (provisioner !== context.provisioner || tls_cert !== context.tls_cert) return false;
    const [before, after] = [readTextFile(tls_cert, maxFileBytes.tls), access.cert].map(tryParseCertificate);
    return before?.subject === after?.subject;
  };
  if (contexts.names().includes(name) && !options.force && !ignoreErrors(isRenewal))
    throw new CommandError(
      `context ${name} already exists with other settings; pass --name, or --force to replace it`,
    );
  await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const file of ['ca', 'key', 'cert'] as const)
    await writeAtomically({ path: context[`tls_${file}`], text: access[file], isPrivate: true }, true);
  return { name, isCurrent: await saveContext(contexts, name, context, true) };
}
