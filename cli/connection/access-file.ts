// Defines the access file that `slipway operator add` writes, and imports it as a context.

import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { Contexts } from '../../client/contexts.ts';
import { parseAddresses } from '../../client/settings.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { tryParseCertificate } from '../../shared/tls/certificate-chain.ts';
import { checkTlsTexts } from '../../shared/tls/tls-material.ts';
import { CommandError, UsageError } from '../command-error.ts';
import { readText } from '../files/read.ts';
import { writeAtomically } from '../files/write.ts';
import type { Terminal } from '../terminal.ts';
import { saveContext } from './context-store.ts';

const schema = z.object({
  format: z.literal(1),
  name: z.string(),
  /** Set if the site has a name. */
  site: z.string().optional(),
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

  const contexts = Contexts.required(terminal.env);
  const addresses = {
    provisioner: parseAddresses('provisioner', access.provisioner, path).join(),
    discovery: parseAddresses('discovery', access.discovery, path).join(),
  };
  const isRenewal = (name: string) => renews(contexts, name, { ...access, ...addresses });
  const isFree = (name: string) => !contexts.names().includes(name);
  const candidates = options.name === undefined ? defaultNames(access) : [options.name];
  const [preferred = access.name] = candidates;
  const name = candidates.findLast(isRenewal) ?? (options.force ? preferred : candidates.find(isFree));
  if (name === undefined)
    throw new CommandError(
      `context ${preferred} already exists with other settings; pass --name, or --force to replace it`,
    );
  const context = { ...addresses, ...tlsFilesOf(contexts, name) };
  await mkdir(dirname(context.tls_cert), { recursive: true, mode: 0o700 });
  for (const file of ['ca', 'key', 'cert'] as const)
    await writeAtomically({ path: context[`tls_${file}`], text: access[file], isPrivate: true }, true);
  await writeAtomically({ path: siteFileOf(contexts, name), text: access.site ?? '', isPrivate: true }, true);
  return { name, isCurrent: await saveContext(contexts, name, context, true) };
}

/** The second name lets one person use several sites. */
function defaultNames({ name, site }: AccessFile): string[] {
  if (site === undefined) return [name];
  return [name, `${name}-${site.replace(/[^\w.-]+/g, '-')}`.slice(0, 64)];
}

function tlsFilesOf(contexts: Contexts, name: string): Record<`tls_${'ca' | 'key' | 'cert'}`, string> {
  const directory = contexts.fileOf(name).replace(/json$/, 'tls');
  return {
    tls_cert: join(directory, 'cert.pem'),
    tls_key: join(directory, 'key.pem'),
    tls_ca: join(directory, 'ca.pem'),
  };
}

/** Holds the name of the site whose file was imported. Two sites can have one address, as through forwarded ports. */
function siteFileOf(contexts: Contexts, name: string): string {
  return join(dirname(tlsFilesOf(contexts, name).tls_cert), 'site');
}

/** Returns true if the context was imported for the same site, address and holder. */
function renews(contexts: Contexts, name: string, access: AccessFile): boolean {
  const site = ignoreErrors(() => readTextFile(siteFileOf(contexts, name), maxFileBytes.tls));
  if (site && access.site !== undefined && site !== access.site) return false;
  const subject = ignoreErrors(() => {
    const { provisioner, tls_cert } = contexts.read(name);
    if (provisioner !== access.provisioner || tls_cert !== tlsFilesOf(contexts, name).tls_cert)
      return undefined;
    return tryParseCertificate(readTextFile(tls_cert, maxFileBytes.tls))?.subject;
  });
  return subject !== undefined && subject === tryParseCertificate(access.cert)?.subject;
}
