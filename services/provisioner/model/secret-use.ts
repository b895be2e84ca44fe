// Decides which parts of a configuration count as files with secrets.

import { privateFiles, type SecretUse } from '../../../shared/model/node-files.ts';
import type { HelperReply } from './helper.ts';

/**
 * Returns undefined if the reply has no secrets. A helper does not mark its secrets, so its settings count, and so does each
 * file that others cannot read. The result does not list those files, because an agent deletes the listed ones from a reused
 * disk, and one may be /etc/sudoers. The agent finds them by their modes.
 */
export function secretUseOf(reply: HelperReply): SecretUse | undefined {
  if (reply.profile !== undefined) return reply.secrets;
  const standardFiles = reply.configuration.size > 0;
  const hasSecrets = standardFiles || privateFiles(reply.files, reply.directories).length > 0;
  return hasSecrets ? { paths: [], standardFiles } : undefined;
}
