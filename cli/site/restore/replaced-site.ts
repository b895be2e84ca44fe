// Checks that the site that a restore replaces has stopped, lists its files, and keeps its revocations and operators.

import { once } from 'node:events';
import { copyFileSync, existsSync, lstatSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import type { RestoreTarget } from '../../../services/provisioner/offline/restore.ts';
import { withOldStores } from '../../../services/provisioner/offline/restore.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { readTextFile } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';
import { defaultPorts, tryNormaliseAddress } from '../../../shared/net/typed-address.ts';
import { compileRoles, defaultRolePatterns } from '../../../shared/tls/roles.ts';
import { maxRevocationListBytes, parseRevocationEntry } from '../../../shared/trust/revoked-tokens.ts';
import { CommandError } from '../../command-error.ts';
import type { Terminal } from '../../terminal.ts';
import { listSite } from '../backup/site-contents.ts';
import { storeOf } from '../backup/site-store.ts';
import { recordCertificate } from '../certs/development.ts';
import { contextOf } from '../context.ts';
import { services, siteDirectories, siteFiles, sitePaths } from '../file-table.ts';
import { isOnKubernetes, isSite, layoutOf, placeOf, siteFile } from '../layout.ts';
import { holdersOf } from '../operators.ts';
import { readSettings } from '../settings.ts';

/** Returns the site's store, if it is a used data_dir on this host. @throws if the provisioner is running */
export async function inspectReplacedSite(
  site: string,
  terminal: Terminal,
): Promise<RestoreTarget | undefined> {
  // Pods do not read this directory, and `kubernetes load-store` checks that they have stopped.
  if (isOnKubernetes(site)) return undefined;
  try {
    const store = storeOf(site, terminal);
    if (layoutOf(site) === 'flat' && store.url === undefined)
      return await withOldStores(store, async (isUsed) => (isUsed ? store : undefined));
  } catch (error) {
    // Damaged settings are a reason to restore.
    if (!(error instanceof ConfigError)) throw error;
    if (layoutOf(site) === 'flat') return undefined;
  }
  const address = tryNormaliseAddress(
    ignoreErrors(() => contextOf(site).provisioner) ?? '127.0.0.1',
    defaultPorts.provisioner,
  );
  if (typeof address !== 'string') return undefined;
  const socket = connect({ ...parseHostPort(address), signal: AbortSignal.timeout(3_000) });
  const isListening = await once(socket, 'connect').then(
    () => true,
    () => false,
  );
  socket.destroy();
  if (isListening)
    throw new CommandError(
      `a provisioner is running at ${address}; stop the site first. Nothing was changed.`,
    );
  return undefined;
}

/** Adds the entries of the site's lists of revoked tokens to those of the staged site, with their comments. */
export function keepRevokedTokens(site: string, staged: string): void {
  const listsOf = (directory: string) =>
    services
      .flatMap((service) => readSettings(directory, service).get('revoked_tokens') ?? [])
      .map((path) =>
        isWithin(path, site) && !isWithin(path, staged) ? join(directory, path.slice(site.length)) : path,
      )
      .concat(siteFile(directory, sitePaths.revokedTokens))
      .filter(existsSync);
  const entriesOf = (path: string) =>
    readTextFile(path, maxRevocationListBytes)
      .split(/[\r\n]+/)
      .map((line) => [parseRevocationEntry(line.replace(/#.*/, '').trim()), line] as const);
  const revoked = new Map(listsOf(site).flatMap(entriesOf));
  for (const path of listsOf(staged).filter((each) => isWithin(each, staged))) {
    const listed = new Map(entriesOf(path));
    const added = [...revoked].flatMap(([entry, line]) =>
      entry === undefined || listed.has(entry) ? [] : line,
    );
    if (added.length > 0)
      writeFileSync(path, [readTextFile(path, maxRevocationListBytes).trimEnd(), ...added, ''].join('\n'));
  }
}

/** Copies the files whose restore rule is `kept` into the staged site, from the top and from provisioner/. */
export function keepOwnFiles(site: string, staged: string): void {
  const names = siteFiles.filter(({ restore }) => restore === 'kept').map(({ path }) => path);
  for (const name of names.flatMap((each) => [each, join('provisioner', each)])) {
    const to = join(staged, name);
    if (!ignoreErrors(() => statSync(join(site, name)).isFile()) || !existsSync(dirname(to))) continue;
    rmSync(to, { force: true });
    copyFileSync(join(site, name), to);
  }
}

/** Keeps the certificates that were issued after the backup, which stay valid and must remain revocable by name. */
export async function keepOperators(
  site: string,
  staged: string,
  warn: (text: string) => void,
): Promise<void> {
  const rolesOf = compileRoles(defaultRolePatterns);
  const known = new Set(holdersOf({ directory: staged, rolesOf }, () => {}).map(({ keyHash }) => keyHash));
  for (const { name, role, keyHash, certificate, intermediates } of holdersOf(
    { directory: site, rolesOf },
    warn,
  )) {
    if (role === 'service' || known.has(keyHash)) continue;
    const fileName = name.replace(/[^\w.-]/g, '_');
    await recordCertificate(
      join(staged, siteDirectories.certificates),
      fileName,
      [certificate, ...intermediates].join(''),
    );
  }
}

/** Returns the entries to move aside, relative to the site. A linked directory is moved as a link, without its files. */
export async function replacedEntries(site: string): Promise<string[]> {
  const names = [
    placeOf(pendingRestoreFolder, layoutOf(site)),
    // An empty directory in it would count as a damaged rotation.
    siteDirectories.rotations,
    ...(isSite(site) ? (await listSite(site)).files : []),
  ];
  return [...new Set(names.map((name) => outermostLink(site, name) ?? name))];
}

function outermostLink(site: string, name: string): string | undefined {
  if (name === '.') return undefined;
  const isLink = ignoreErrors(() => lstatSync(join(site, name)).isSymbolicLink());
  return outermostLink(site, dirname(name)) ?? (isLink ? name : undefined);
}
