// Overrides file settings with environment variables. A variable's name is SLIPWAY_ followed by the setting's
// path in upper case, with `_` as the separator.

import * as z from 'zod';
import { isMap } from '../json.ts';
import { nearest } from './nearest.ts';
import { coreOf, type Setting } from './schema.ts';

const prefix = 'SLIPWAY_';

/** Selects the configuration file. It is not a setting. */
export const configVariable = 'SLIPWAY_CONFIG';

/** Variables of the `slipway` CLI. They cause no warning in a service's environment. */
const cliVariables: readonly string[] = ['SLIPWAY_PROVISIONER', 'SLIPWAY_DISCOVERY', 'SLIPWAY_CONTEXT'];

/** The file's settings with the environment overrides applied. */
export interface Overlaid {
  readonly settings: Readonly<Record<string, unknown>>;
  /** Maps the dotted path of each overridden setting to its variable. */
  readonly variables: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/** Returns the variable for a setting, such as SLIPWAY_TLS_MODE for `tls.mode`. */
export function variableOf(path: string): string {
  return prefix + path.toUpperCase().replaceAll(/[.-]/g, '_');
}

/**
 * Applies environment overrides to the file's settings. Empty variables are treated as unset, because Compose
 * files often produce them. Unknown variables only cause a warning, because services may share an
 * environment.
 */
export function overlayEnvironment(
  fileSettings: Readonly<Record<string, unknown>>,
  settings: readonly Setting[],
  env: NodeJS.ProcessEnv,
  service: string,
): Overlaid {
  let overlaid = fileSettings;
  const variables = new Map<string, string>();
  const warnings: string[] = [];
  for (const { path, schema } of settings) {
    const variable = variableOf(path);
    const text = env[variable];
    if (text === undefined) continue;
    if (text.trim() === '') {
      warnings.push(`${variable} is empty and is treated as unset`);
      continue;
    }
    overlaid = withSetting(overlaid, path.split('.'), coerce(text, schema));
    variables.set(path, variable);
  }
  return {
    settings: overlaid,
    variables,
    warnings: [...warnings, ...unknownVariables(settings, env, service)],
  };
}

function unknownVariables(settings: readonly Setting[], env: NodeJS.ProcessEnv, service: string): string[] {
  const known = new Set([configVariable, ...settings.map(({ path }) => variableOf(path))]);
  // Compare without the common prefix, which would make unrelated names look similar.
  const names = [...known].map((variable) => variable.slice(prefix.length));
  return Object.keys(env)
    .filter((variable) => variable.startsWith(prefix) && !known.has(variable))
    .filter((variable) => !cliVariables.includes(variable))
    .sort()
    .map((variable) => {
      const closest = nearest(variable.slice(prefix.length), names);
      const hint = closest === undefined ? '' : `; did you mean ${prefix}${closest}?`;
      return `${variable} is not a setting of ${service} and is ignored${hint}`;
    });
}

/** Returns a copy with one setting changed. If a parent is not a map, it is left for the schema to reject. */
function withSetting(
  settings: Readonly<Record<string, unknown>>,
  [key = '', ...rest]: readonly string[],
  value: unknown,
): Readonly<Record<string, unknown>> {
  if (rest.length === 0) return { ...settings, [key]: value };
  const inner = settings[key] ?? {};
  return isMap(inner) ? { ...settings, [key]: withSetting(inner, rest, value) } : settings;
}

/**
 * Converts a string to the type that the schema expects. If that fails, returns it for the schema to reject.
 */
function coerce(text: string, schema: z.core.$ZodType): unknown {
  const core = coreOf(schema);
  const trimmed = text.trim();
  if (core instanceof z.ZodArray) {
    const parts = trimmed.split(',').map((part) => part.trim());
    return parts.filter((part) => part !== '').map((part) => coerce(part, core.element));
  }
  if (core instanceof z.ZodRecord) return toRecord(trimmed);
  if (core instanceof z.ZodBoolean) return toBoolean(trimmed);
  if (core instanceof z.ZodNumber) return toNumber(trimmed);
  if (core instanceof z.ZodLiteral) return toLiteral(trimmed, core.values);
  if (core instanceof z.ZodUnion)
    return core.options.map((option) => coerce(text, option)).find(wasCoerced) ?? text;
  return trimmed;
}

function wasCoerced(value: unknown): boolean {
  return typeof value !== 'string';
}

/** Parses `rack=a1,role=web`. */
function toRecord(text: string): unknown {
  const pairs = text.split(',').map((pair) =>
    /^([^=]*)=(.*)$/s
      .exec(pair)
      ?.slice(1)
      .map((part) => part.trim()),
  );
  return pairs.every((pair) => pair !== undefined) ? Object.fromEntries(pairs) : text;
}

function toBoolean(text: string): unknown {
  const lowerCase = text.toLowerCase();
  return lowerCase === 'true' || lowerCase === 'false' ? lowerCase === 'true' : text;
}

function toNumber(text: string): unknown {
  return /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : text;
}

function toLiteral(text: string, values: ReadonlySet<unknown>): unknown {
  return [toBoolean(text), toNumber(text)].find((value) => values.has(value)) ?? text;
}
