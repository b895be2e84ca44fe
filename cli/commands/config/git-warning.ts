// Warns about a settings file that contains a secret and that git would commit.

import { realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { readConfigFile } from '../../../shared/config/config-file.js';
import { secretsIn } from '../../../shared/config/exposed-secrets.js';
import { ignoreErrors } from '../../../shared/errors.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { Git } from '../../site/git/run.js';
import { settingsSchemas } from '../../site/settings.js';
import type { Terminal } from '../../terminal.js';
import type { CheckedService } from './check.js';

/** Prints nothing if the file is unreadable, is outside a work tree, or git fails. */
export function warnIfCommittable(service: CheckedService, path: string, terminal: Terminal): void {
  const settings = ignoreErrors(() => readConfigFile({ path, namedBy: undefined }).settings);
  const names = [...new Set(secretsIn(settings, settingsSchemas[service]))];
  if (names.length === 0 || !ignoreErrors(() => isCommittable(realpathSync(path), terminal.env))) return;
  const warning = `${names.join(', ')}: ${path} contains a secret, and git does not ignore it`;
  terminal.err(
    `warning: ${printable(warning)}; add it to .gitignore, and if it is tracked, run "git rm --cached" on it\n`,
  );
}

/** A tracked file counts even if a pattern matches it, because git still commits its changes. */
function isCommittable(path: string, env: NodeJS.ProcessEnv): boolean {
  const args = ['ls-files', '--cached', '--others', '--exclude-standard'];
  return new Git(dirname(path), env).listFor(args, [basename(path)], '\n').length > 0;
}
