// Loads a service's configuration: reads the file, applies environment overrides and validates the result.
// All problems are reported together, and no setting is ignored silently.

import type * as z from 'zod';
import type { Problem } from '../config-error.ts';
import { expandHome } from '../files/home.ts';
import { type ConfigFile, type FileChoice, readConfigFile } from './config-file.ts';
import { configVariable, type Overlaid, overlayEnvironment, variableOf } from './environment.ts';
import { exposedSecretWarnings } from './exposed-secrets.ts';
import { type DeepReadonly, deepFreeze } from './freeze.ts';
import { defaultIssueMessage, problemsOf } from './issues.ts';
import { LocatedConfigError } from './origin.ts';
import { resolvePaths } from './paths.ts';
import { type Setting, settingsOf } from './schema.ts';
import { typingWarnings } from './typing-warnings.ts';
import { unknownKeyProblem, unknownKeys } from './unknown-keys.ts';

/** The sources of settings. The environment overrides the file. */
export interface ConfigSource {
  /** The file given on the command line. Defaults to SLIPWAY_CONFIG, then /etc/slipway/SERVICE.yaml. */
  readonly file: string | undefined;
  readonly env: NodeJS.ProcessEnv;
  /** Set if a container's settings are read on its host. Returns the host's path for a path in the container. */
  readonly hostPathOf?: ((path: string) => string) | undefined;
}

export interface LoadOptions<S extends z.ZodObject> {
  readonly schema: S;
  /** The service's name: `discovery`. */
  readonly service: string;
  readonly source: ConfigSource;
  /** A file that has already been read. It replaces the one that `source` names. */
  readonly file?: ConfigFile | undefined;
  /** Dotted paths of Choria Provisioner settings that are ignored with a warning. */
  readonly ignoredChoriaKeys?: readonly string[];
  /** Returns additional warnings for a valid configuration. */
  readonly warn?: (config: DeepReadonly<z.output<S>>) => readonly string[];
}

export interface Loaded<Config> {
  /** Deeply frozen. */
  readonly config: Config;
  readonly warnings: string[];
}

/**
 * Loads and validates a service's configuration.
 *
 * @throws ConfigError listing every problem with its path and its line number or environment variable
 */
export function loadConfig<S extends z.ZodObject>(
  options: LoadOptions<S>,
): Loaded<DeepReadonly<z.output<S>>> {
  const { schema, service, source } = options;
  const file = options.file ?? readConfigFile(chooseFile(source, service));
  const settings = settingsOf(schema);
  const overlaid = overlayEnvironment(file.settings, settings, source.env, service);
  const keys = checkUnknownKeys(file, schema, options.ignoredChoriaKeys ?? []);
  const valueWarnings = typingWarnings(overlaid.settings, settings);
  const resolved = resolvePaths(overlaid.settings, schema, {
    folder: file.folder,
    env: source.env,
    warn: (warning) => valueWarnings.push(warning),
    mapPath: source.hostPathOf,
  });
  const parsed = schema.safeParse(resolved, { error: defaultIssueMessage });
  const problems = [
    ...keys.problems,
    ...(parsed.error?.issues ?? []).flatMap((issue) => problemsOf(issue)),
  ].map((problem) => withOrigin(problem, file, overlaid, settings));
  if (!parsed.success || problems.length > 0) {
    throw new LocatedConfigError(
      `the configuration of ${service} (${file.source} and the environment)`,
      problems,
      {
        notes: [...file.whitespaceHints, ...overlaid.warnings, ...valueWarnings],
      },
    );
  }
  const config = deepFreeze(parsed.data);
  const warnings = [
    ...file.warnings,
    ...exposedSecretWarnings(file, schema, options.ignoredChoriaKeys ?? []),
    ...overlaid.warnings,
    ...keys.warnings,
    ...valueWarnings,
    ...(options.warn?.(config) ?? []),
  ];
  return { config, warnings };
}

/** Returns the configuration file that a source selects. */
export function chooseFile(source: ConfigSource, service: string): FileChoice {
  if (source.file !== undefined) return { path: expandHome(source.file, source.env), namedBy: '--config' };
  const named = source.env[configVariable];
  if (named !== undefined && named !== '')
    return { path: expandHome(named, source.env), namedBy: configVariable };
  return { path: `/etc/slipway/${service}.yaml`, namedBy: undefined };
}

function checkUnknownKeys(file: ConfigFile, schema: z.ZodObject, ignoredChoriaKeys: readonly string[]) {
  const known = knownPaths(schema);
  const problems: Problem[] = [];
  const warnings: string[] = [];
  for (const path of unknownKeys(file.settings, schema)) {
    if (ignoredChoriaKeys.includes(path)) {
      warnings.push(`${path} is a Choria Provisioner setting that Slipway ignores`);
    } else {
      problems.push(unknownKeyProblem(path, known));
    }
  }
  return { problems, warnings };
}

/** Returns the paths of all settings and of their parent maps. */
function knownPaths(schema: z.ZodObject): string[] {
  const paths = settingsOf(schema).flatMap(({ path }) => {
    const parts = path.split('.');
    return parts.map((_, index) => parts.slice(0, index + 1).join('.'));
  });
  return [...new Set(paths)];
}

/** Appends the setting's line number or environment variable to a problem. */
function withOrigin(
  problem: Problem,
  file: ConfigFile,
  overlaid: Overlaid,
  settings: readonly Setting[],
): Problem {
  const { path, message } = problem;
  const setting = path.replace(/\[.*$/s, '');
  const variable = overlaid.variables.get(setting);
  if (variable !== undefined) return { path, message: `${message} (from ${variable})` };
  const line = file.lineOf(pathParts(path)) ?? file.lineOf(pathParts(setting));
  if (line !== undefined) return { path, message: `${message} (line ${line})` };
  const isMissing = settings.some((each) => each.path === setting && !each.hasDefault);
  return isMissing ? { path, message: `${message} (or set ${variableOf(setting)})` } : problem;
}

function pathParts(path: string): (string | number)[] {
  return path
    .split(/[.[]/)
    .map((part) => (part.endsWith(']') ? Number(part.slice(0, -1)) : part))
    .filter((part) => part !== '');
}
