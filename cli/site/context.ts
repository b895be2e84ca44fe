// Saves the context with which commands connect to a new site.

import { basename } from 'node:path';
import {
  type Context,
  type ContextRestore,
  Contexts,
  type Environment,
  isContextName,
} from '../../client/contexts.ts';
import { SettingsError } from '../../client/settings-error.ts';
import { formatHostPort, parseHostPort } from '../../shared/net/addresses.ts';
import { tryNormaliseAddress } from '../../shared/net/typed-address.ts';
import { CommandError } from '../command-error.ts';
import { saveContext } from '../connection/context-store.ts';
import { readPublishedPorts } from './compose-file.ts';
import { sitePaths } from './file-table.ts';
import { isOnKubernetes, layoutOf, siteFile } from './layout.ts';
import { ports, type SiteNetwork, siteNetwork } from './network.ts';
import { readSettings } from './settings.ts';

export type SiteContext = Required<Omit<Context, 'insecure'>>;

export type SavedContext =
  | { readonly kind: 'saved'; readonly name: string; readonly isCurrent: boolean }
  | { readonly kind: 'failed'; readonly why: string };

interface SaveOptions {
  readonly directory: string;
  readonly wanted: string | undefined;
  /** Whether `init` has created or rewritten the site, or `restore` has written it. */
  readonly origin:
    | { readonly kind: 'NEW_SITE' | 'SAME_SITE' }
    | { readonly kind: 'RESTORE'; readonly id: string };
  readonly env: Environment;
}

/** @param directory the site's absolute path */
export function operatorContext(
  directory: string,
  { localHost }: Pick<SiteNetwork, 'localHost'>,
): SiteContext {
  return {
    provisioner: formatHostPort(localHost, ports.provisioner),
    discovery: formatHostPort(localHost, ports.discovery),
    tls_cert: siteFile(directory, sitePaths.operatorCert),
    tls_key: siteFile(directory, sitePaths.operatorKey),
    tls_ca: siteFile(directory, sitePaths.siteCa),
  };
}

/**
 * Saves the context under `wanted` or its default name, with a number appended if another site has that name.
 * A failure is returned, because the site is usable without a context.
 */
export async function saveSiteContext(context: SiteContext, options: SaveOptions): Promise<SavedContext> {
  try {
    const contexts = Contexts.required(options.env);
    const taken = contexts.names();
    const own = taken.filter((name) => isSameIdentity(contexts, name, context));
    const base = options.wanted ?? defaultName(options, own);
    let name = base;
    for (let number = 2; taken.includes(name) && !own.includes(name); number++)
      name = `${base.slice(0, 56)}-${number}`;
    const restoreId = restoreIdFor(name, context, contexts, options);
    const isKept =
      options.origin.kind === 'RESTORE' && own.includes(name) && listsAddress(contexts, name, context);
    const saved = isKept ? contexts.read(name) : context;
    const isCurrent = await saveContext(contexts, name, saved, taken.includes(name), restoreId);
    return { kind: 'saved', name, isCurrent };
  } catch (error) {
    const isExpected = error instanceof SettingsError || error instanceof CommandError;
    if (isExpected || (error instanceof Error && 'syscall' in error))
      return { kind: 'failed', why: error.message };
    throw error;
  }
}

/** @param own the existing contexts of this directory */
function defaultName({ directory, origin }: SaveOptions, own: readonly string[]): string {
  const ofDirectory = toContextName(basename(directory)) ?? 'site';
  const ofSite = toContextName(readSettings(directory, 'provisioner').get('site') ?? '') ?? ofDirectory;
  if (own.includes(ofDirectory)) return ofDirectory;
  // A copy in another directory has its original's name.
  return origin.kind === 'RESTORE' && !own.includes(ofSite) ? ofDirectory : ofSite;
}

function toContextName(text: string): string | undefined {
  const name = text
    .replace(/[^\w.-]+/g, '-')
    .replace(/^[_.-]+/, '')
    .slice(0, 64);
  return isContextName(name) ? name : undefined;
}

/** Returns the restore to which the context is limited, so that a copy's context cannot change the original. */
function restoreIdFor(
  name: string,
  context: SiteContext,
  contexts: Contexts,
  { origin }: SaveOptions,
): string | undefined {
  switch (origin.kind) {
    case 'NEW_SITE':
      return undefined;
    case 'SAME_SITE':
      return restoreOfSite(context, contexts)?.id;
    case 'RESTORE': {
      const isOfOriginal = contexts.names().includes(name) && contexts.restoreOf(name) === undefined;
      return isOfOriginal ? undefined : origin.id;
    }
  }
}

/** Returns the limit of a directory's contexts. One without a limit shows that the directory is not only a copy. */
export function restoreOfSite(context: SiteContext, contexts: Contexts): ContextRestore | undefined {
  const own = contexts.names().filter((name) => isSameIdentity(contexts, name, context));
  const restores = own.map((name) => contexts.restoreOf(name));
  return restores.includes(undefined) ? undefined : restores[0];
}

/** A context of a cluster also lists the other members. */
function listsAddress(contexts: Contexts, name: string, { provisioner, discovery }: SiteContext): boolean {
  const existing = contexts.read(name);
  return existing.discovery === discovery && (existing.provisioner ?? '').split(',').includes(provisioner);
}

function isSameIdentity(contexts: Contexts, name: string, { tls_cert }: SiteContext): boolean {
  try {
    return contexts.read(name).tls_cert === tls_cert;
  } catch (error) {
    if (error instanceof SettingsError) return false;
    throw error;
  }
}

/** Returns the operator's context with the addresses at which the site listens on this host, or those of its Service. */
export function contextOf(site: string): SiteContext {
  if (isOnKubernetes(site)) return operatorContext(site, { localHost: publicHostOf(site) });
  const address = (service: 'discovery' | 'provisioner') => {
    const listen =
      layoutOf(site) === 'compose'
        ? readPublishedPorts(site)[service]
        : readSettings(site, service).get('listen');
    return String(listen ?? ports[service]).replace(/^((0\.0\.0\.0|\[::\])?:)?(?=\d+$)/, '127.0.0.1:');
  };
  const files = operatorContext(site, siteNetwork({ kind: 'IP', name: '127.0.0.1' }));
  return { ...files, provisioner: address('provisioner'), discovery: address('discovery') };
}

/** Returns the host that nodes use. Without one, it returns the address of `kubectl port-forward`. */
function publicHostOf(site: string): string {
  const agent = readSettings(site, 'agent');
  const address = tryNormaliseAddress(
    agent.get('discovery') ?? agent.get('discovery.0') ?? '',
    ports.reports,
  );
  return typeof address === 'string' ? parseHostPort(address).host : '127.0.0.1';
}
