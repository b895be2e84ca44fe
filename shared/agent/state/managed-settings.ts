// Defines the agent settings that a site may choose for a managed node. They travel and are stored as JSON, so property
// names are a stored format.

import * as z from 'zod';
import { suggestion } from '../../config/nearest.ts';
import { AddressError } from '../../net/addresses.ts';
import { defaultPorts, tryNormaliseAddress } from '../../net/typed-address.ts';

/** Debian's names, as in the file names of the packages. */
export const architectures = ['amd64', 'arm64'] as const;
export type Architecture = (typeof architectures)[number];

/** The services of a managed node. @limit agent The profiles or the helper's reply are rejected. */
export const maxServices = 64;
/** A name becomes part of file names. It starts with a letter, because JavaScript reorders numeric keys. */
export const serviceNamePattern = /^[a-z][\w-]{0,62}$/i;
export const serviceNameRule = 'a name of 1 to 63 letters, digits, "_" or "-", starting with a letter';

/**
 * The paths of a managed node's service, and separately the node's `discovery` addresses.
 * @limit agent The profiles or the helper's reply are rejected.
 */
const maxListLength = 16;
/**
 * The characters of a hook in a managed node's settings.
 * @limit agent The profiles or the helper's reply are rejected.
 */
const maxHookLength = 8_192;
/**
 * The characters of a path of a managed node's service.
 * @limit agent The profiles or the helper's reply are rejected.
 */
const maxPathLength = 1_024;
/** The characters of a URL in `agent_release`. @limit agent The profiles or the helper's reply are rejected. */
const maxUrlLength = 2_048;

const expected = (what: string) => ({ error: `expected ${what}` });

const quote = (key: string) => JSON.stringify(key.slice(0, 63));

function map<Shape extends z.ZodRawShape>(shape: Shape) {
  const known = Object.keys(shape);
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === 'unrecognized_keys'
        ? `has the unknown key ${quote(issue.keys[0] ?? '')}${suggestion(issue.keys[0] ?? '', known) || `; expected one of ${known.join(', ')}`}`
        : `expected a map with the keys ${known.join(', ')}`,
  });
}

function oneOrMore(item: z.ZodType<string, string>, what: string) {
  const size = expected(`1 to ${maxListLength} ${what}`);
  return z.preprocess(
    (value) => (typeof value === 'string' ? [value] : value),
    z.array(item, size).min(1, size).max(maxListLength, size),
  );
}

const directoryRule = expected(
  `an absolute directory without "..", "*" or "~", of at most ${maxPathLength} characters`,
);
const directory = z
  .string(directoryRule)
  .max(maxPathLength, directoryRule)
  .refine((path) => path.startsWith('/') && !/[*\p{Cc}]|\/(?:\.\.|~)(?:\/|$)/u.test(path), directoryRule);

const hookRule = expected(`a shell command of at most ${maxHookLength} characters`);
const hook = z
  .string(hookRule)
  .max(maxHookLength, hookRule)
  .refine((command) => command.trim() !== '' && !command.includes('\0'), hookRule)
  .optional();

const service = map({
  paths: oneOrMore(directory, 'directories'),
  activate: hook,
  check: hook,
  rollback: hook,
  deactivate: hook,
});

const services = z
  .record(z.string().regex(serviceNamePattern), service, {
    error: ({ code }) => `expected ${code === 'invalid_key' ? serviceNameRule : 'a map of services by name'}`,
  })
  .refine((all) => Object.keys(all).length <= maxServices, expected(`at most ${maxServices} services`));

const addressRule = 'a host name or an IP address, optionally with a port';
const address = z.string(expected(addressRule)).transform((text, context) => {
  const normalised = tryNormaliseAddress(text, defaultPorts.reports);
  if (!(normalised instanceof AddressError) && text.length <= 300) return normalised;
  context.addIssue(`expected ${addressRule}`);
  return z.NEVER;
});

const urlRule = expected(`an http:// or https:// URL of at most ${maxUrlLength} characters`);
const hashRule = expected('64 hexadecimal digits');
const archive = map({
  url: z
    .string(urlRule)
    .max(maxUrlLength, urlRule)
    .refine((url) => /^https?:\/\/\S+$/i.test(url) && URL.canParse(url), urlRule)
    .refine((url) => !/\.(?:deb|rpm)$/.test(url), expected("the agent's .tar.gz, not a .deb or an .rpm")),
  sha256: z
    .string(hashRule)
    .regex(/^[\da-f]{64}$/i, hashRule)
    .toLowerCase(),
}).optional();

const versionRule = expected('a version such as 1.2.3 or 1.3.0-rc.1');
export const releaseSchema = map({
  version: z.string(versionRule).regex(/^\d{1,9}\.\d{1,9}\.\d{1,9}(?:-[\da-z.-]{1,40})?$/i, versionRule),
  amd64: archive,
  arm64: archive,
}).refine((each) => each.amd64 ?? each.arm64, expected('an archive for amd64, arm64 or both'));

export const managedSettingsSchema = map({
  services: services.optional(),
  discovery: oneOrMore(address, 'addresses').optional(),
  agent_release: releaseSchema.optional(),
});

export type ManagedSettings = z.output<typeof managedSettingsSchema>;
export type ManagedServices = z.output<typeof services>;
export type AgentRelease = z.output<typeof releaseSchema>;

/** Accepts the keys of later versions too, because an earlier agent can run again after an upgrade. */
export const storedSettingsSchema = z.custom<ManagedSettings>(
  (value) => typeof value === 'object' && value !== null,
);

/** Returns the validated settings, or the first problem with its key path. The problem quotes no value. */
export function parseManagedSettings(
  value: unknown,
): { readonly settings: ManagedSettings } | { readonly path: string; readonly problem: string } {
  const { data, error } = managedSettingsSchema.safeParse(value);
  if (data !== undefined) return { settings: data };
  const { path = [], message = '' } = error.issues[0] ?? {};
  const key = (part: PropertyKey) => String(part).slice(0, 63).replaceAll(/\p{C}/gu, '?');
  return {
    path: path.map((part) => (typeof part === 'number' ? `[${part}]` : `.${key(part)}`)).join(''),
    problem: message,
  };
}

/** Returns the directories of all services. */
export function servicePaths(settings: Pick<ManagedSettings, 'services'> | undefined): string[] {
  return Object.values(settings?.services ?? {}).flatMap(({ paths }) => paths);
}
