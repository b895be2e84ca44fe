// Resolves the connection settings. Each comes from the first of: an option, the environment, the context, a default.

import { expandHome } from '../shared/files/home.ts';
import { defaultPorts, tryNormaliseAddress } from '../shared/net/typed-address.ts';
import { type Context, type ContextRestore, Contexts, type Environment } from './contexts.ts';
import { SettingsError } from './settings-error.ts';

export type Peer = 'provisioner' | 'discovery';

/** The settings that the caller gave explicitly. */
export interface GivenSettings {
  readonly context?: string | undefined;
  readonly provisioner?: string | undefined;
  readonly discovery?: string | undefined;
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  readonly tlsCa?: string | undefined;
  readonly insecure?: boolean | undefined;
}

export interface SettingsSources {
  readonly given: GivenSettings;
  readonly env: Environment;
  /** Returns the name of an option for messages, such as `--tls-cert`. */
  readonly nameOf: (option: keyof GivenSettings) => string;
  readonly warn: (message: string) => void;
}

/** The resolved settings for one service. */
export interface Settings {
  readonly peer: Peer;
  /** At least one host:port, in the order of preference. */
  readonly addresses: readonly string[];
  /** File paths, or undefined for plaintext. */
  readonly tls: { readonly cert: string; readonly key: string; readonly ca: string } | undefined;
  /** Set if any setting comes from a context that `slipway restore` created. */
  readonly restore?: ContextRestore;
}

export const defaultAddress: Readonly<Record<Peer, string>> = {
  provisioner: '127.0.0.1:7420',
  discovery: '127.0.0.1:7412',
};

export const addressVariable: Readonly<Record<Peer, string>> = {
  provisioner: 'SLIPWAY_PROVISIONER',
  discovery: 'SLIPWAY_DISCOVERY',
};

const tlsFiles = [
  { option: 'tlsCert', variable: 'SLIPWAY_TLS_CERT', key: 'tls_cert' },
  { option: 'tlsKey', variable: 'SLIPWAY_TLS_KEY', key: 'tls_key' },
  { option: 'tlsCa', variable: 'SLIPWAY_TLS_CA', key: 'tls_ca' },
] as const;

/** The provisioner addresses of a command or a client. @limit commands The list is rejected. */
const maxAddresses = 64;

interface NamedContext extends Context {
  readonly name?: string;
}

/** @throws SettingsError naming the option, variable or context that is invalid or missing */
export function resolveSettings(peer: Peer, sources: SettingsSources): Settings {
  const { given, env, nameOf } = sources;
  // The context is read only if it is needed, so a damaged one does not affect a fully specified connection.
  let loaded = given.context === undefined ? undefined : selectedContext(sources);
  const context = () => {
    loaded ??= selectedContext(sources);
    return loaded;
  };
  const [option, variable] = [given[peer], env[addressVariable[peer]]?.trim()];
  if (option === undefined && variable && given.context !== undefined)
    sources.warn(`${addressVariable[peer]} overrides context ${given.context}: connecting to ${variable}`);
  let addresses: string[];
  if (option !== undefined) addresses = parseAddresses(peer, option, nameOf(peer));
  else if (variable) addresses = parseAddresses(peer, variable, addressVariable[peer]);
  else addresses = parseAddresses(peer, context()[peer] ?? defaultAddress[peer], `context ${context().name}`);
  const tls = tlsOf(sources, context);
  const name = peer === 'provisioner' ? loaded?.name : undefined;
  const restore = name === undefined ? undefined : Contexts.required(env).restoreOf(name);
  return { peer, addresses, tls, ...(restore && { restore }) };
}

function selectedContext({ given, env }: SettingsSources): NamedContext {
  const name = given.context ?? (env.SLIPWAY_CONTEXT?.trim() || Contexts.of(env)?.currentName());
  return name === undefined ? {} : { name, ...Contexts.required(env).read(name) };
}

/**
 * Parses a comma-separated list. Only provisioners are interchangeable, so discovery takes one address.
 *
 * @param source names the origin of the text in messages
 * @throws SettingsError
 */
export function parseAddresses(peer: Peer, text: string, source: string): string[] {
  const entries = text.split(',');
  if (peer === 'discovery' && entries.length > 1)
    throw new SettingsError(`${source} lists several addresses: choose one with --discovery HOST:PORT`);
  if (entries.length > maxAddresses)
    throw new SettingsError(`${source} lists more than ${maxAddresses} addresses`);
  return entries.map((entry) => {
    const address = tryNormaliseAddress(entry, defaultPorts[peer]);
    if (typeof address === 'string') return address;
    throw new SettingsError(`${source}: ${address.message}`, { cause: address });
  });
}

function tlsOf({ given, env, nameOf }: SettingsSources, context: () => Context): Settings['tls'] {
  if (given.insecure === true) return undefined;
  if (given.insecure === undefined && tlsFiles.every(({ option }) => given[option] === undefined)) {
    if (env.SLIPWAY_TLS_MODE === 'insecure') return undefined;
    const wantsTls = env.SLIPWAY_TLS_MODE || tlsFiles.some(({ variable }) => env[variable]);
    if (!wantsTls && context().insecure === true) return undefined;
  }
  const paths = tlsFiles.map(({ option, variable, key }) =>
    expandHome(given[option] ?? (env[variable] || context()[key] || ''), env),
  );
  const [cert, key, ca] = paths;
  if (cert && key && ca) return { cert, key, ca };
  const missing = tlsFiles.filter((_, index) => paths[index] === '');
  const options = missing.map(({ option }) => nameOf(option));
  if (missing.length < tlsFiles.length) {
    const variables = missing.map(({ variable }) => variable);
    throw new SettingsError(`${options.join(' and ')} must also be set (or ${variables.join(' and ')})`);
  }
  throw new SettingsError(
    `a client certificate is required: pass ${options[0]}, ${options[1]} and ${options[2]} (or SLIPWAY_TLS_CERT, ` +
      `SLIPWAY_TLS_KEY and SLIPWAY_TLS_CA), or ${nameOf('insecure')} if the services run without TLS. ` +
      '"slipway context add" saves these settings',
    { reason: 'CERTIFICATE_REQUIRED' },
  );
}
