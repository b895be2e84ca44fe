// The steps that the services' configuration checks share.

import { ConfigError, type Problem } from '../config-error.ts';
import { type Logger, loggerTo } from '../telemetry/logger.ts';
import { findProcessProblems, type ProcessSettings } from './preflight.ts';

/** Closes the service's files again, and throws their problems together with all others. */
export async function finishCheck(
  service: string,
  opening: Promise<{ close(): void }>,
  settings: ProcessSettings,
  others: readonly Problem[],
  warn: (warning: string) => void,
): Promise<void> {
  const problems: Problem[] = [];
  try {
    (await opening).close();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    problems.push(...error.problems);
  }
  problems.push(...others, ...(await findProcessProblems(settings, warn)));
  if (problems.length > 0) throw new ConfigError(`the configuration of ${service}`, problems);
}

/** Returns a logger that passes warning and error messages to `warn`. */
export function warningsTo(service: string, warn: (warning: string) => void): Logger {
  const write = (line: string) => {
    const { msg } = JSON.parse(line) as { readonly msg?: unknown };
    if (typeof msg === 'string') warn(msg);
  };
  return loggerTo({ write }, { service, site: '', level: 'warn' });
}
