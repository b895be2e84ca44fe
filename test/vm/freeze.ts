// Freezes the guest's agent after a chosen rename, so that a test can cut the power at exactly that point.

/** The line that the frozen agent prints. */
export const frozen = /frozen after renaming (.*)/;

/**
 * Returns the guest's files for a preload of the agent. It counts across boots, and so freezes only once.
 *
 * @param prefix only renames to paths that start with it count
 */
export function freezeAfterRename(prefix: string, count: number): Record<string, string> {
  return {
    '/etc/systemd/system/slipway-agent.service.d/freeze.conf':
      '[Service]\nEnvironment=NODE_OPTIONS=--require=/opt/freeze.cjs\n',
    '/opt/freeze.cjs': `const fs = require('node:fs');
const { renameSync } = fs;
fs.renameSync = (from, to) => {
  renameSync(from, to);
  // The agent can name a directory by its descriptor in /proc.
  const { basename, dirname, join } = require('node:path');
  const path = join(fs.realpathSync(dirname(to)), basename(to));
  if (!path.startsWith(${JSON.stringify(prefix)})) return;
  fs.appendFileSync('/opt/renames', '.');
  if (fs.statSync('/opt/renames').size !== ${count}) return;
  // The kernel could write the renames back at any time. Syncing makes it certain that they survive.
  for (const each of ['/opt/renames', dirname(path)]) fs.fsyncSync(fs.openSync(each));
  fs.writeSync(2, 'frozen after renaming ' + path + '\\n');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
};
require('node:module').syncBuiltinESMExports();
`,
  };
}
