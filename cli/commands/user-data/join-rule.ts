// Checks a join rule before the site's own files sign a token for it.

import { TokenServiceService } from '../../../shared/gen/slipway/provisioner/v1/tokens.js';
import { CommandError, exitCodes, UsageError } from '../../command-error.js';
import type { ConnectionOptions } from '../../connection/options.js';
import { withTokens } from '../../connection/tokens.js';
import { connectionTo } from '../../site/own-connection.js';
import type { Terminal } from '../../terminal.js';
import type { SiteSettings } from './site.js';

/**
 * Returns the globs of the names that the rule covers. Only the running site can show that every member has the rule.
 *
 * @throws UsageError if the settings lack the rule; CommandError if a provisioner does, or a cluster does not answer
 */
export async function coveredNames(
  name: string,
  site: SiteSettings,
  options: ConnectionOptions,
  terminal: Terminal,
): Promise<readonly string[]> {
  const rule = site.joinRules.find((each) => each.name === name);
  if (rule === undefined) {
    const known = site.joinRules.map((each) => each.name).join(', ') || 'none';
    throw new UsageError(`${site.file} has no join rule ${name} (it has ${known})`);
  }
  try {
    const connection = connectionTo(site.directory, options, terminal);
    await withTokens(connection, terminal, ({ call }) => call(TokenServiceService.getJoinRule, { name }));
  } catch (cause) {
    if (!(cause instanceof CommandError) || cause.exitCode !== exitCodes.unreachable) throw cause;
    if (site.mayHaveMembers) {
      const message = `cannot check that every member has the join rule ${name}: ${cause.message}. Start the provisioners, or pass the --context that reaches one.`;
      throw new CommandError(message, { cause, exitCode: cause.exitCode });
    }
    terminal.err(`warning: the provisioner does not answer; the rule ${name} applies from its next start\n`);
  }
  return rule.names;
}
