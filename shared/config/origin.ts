// Adds the environment variable's name to configuration problems that are found after loading, such as an
// unusable file.

import { ConfigError, type Problem } from '../config-error.ts';
import { variableOf } from './environment.ts';

/** Its problems already name their line or variable. */
export class LocatedConfigError extends ConfigError {}

/**
 * Runs `action`. If it throws a ConfigError, adds the variable's name to each problem whose setting came from
 * the environment. Other errors pass through.
 */
export async function withVariableOrigins<T>(env: NodeJS.ProcessEnv, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof LocatedConfigError) throw error;
    throw error instanceof ConfigError ? withVariables(error, env) : error;
  }
}

function withVariables(error: ConfigError, env: NodeJS.ProcessEnv): ConfigError {
  const problems = error.problems.map((problem) => withVariable(problem, env));
  const isUnchanged = problems.every((problem, index) => problem === error.problems[index]);
  return isUnchanged ? error : new ConfigError(error.source, problems, { cause: error });
}

function withVariable(problem: Problem, env: NodeJS.ProcessEnv): Problem {
  const { path, message } = problem;
  const variable = variableOf(path.replace(/\[.*$/s, ''));
  const needsOrigin = (env[variable] ?? '').trim() !== '';
  return needsOrigin ? { path, message: `${message} (from ${variable})` } : problem;
}
