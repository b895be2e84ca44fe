// Builds the shell commands that protect a running server, on which a person runs the script and reads its output.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { quoteWord } from '../../../shared/process/shell-words.js';
import { sitePaths } from '../../site/file-table.js';
import { systemDirectory } from '../../site/layout.js';
import { agentSettingsPath } from './agent-settings.js';

export interface ServerOptions {
  /** The text of the agent.yaml that the script installs, and one of its discovery addresses. */
  readonly settings: string;
  readonly discovery: string;
  /** Undefined if the script does not wait for the node's result. */
  readonly waitSeconds: number | undefined;
}

const settingsFile = quoteWord(agentSettingsPath);

/** A shell runs a group only once it has read all of it, so a script that is cut runs none of these commands. */
export function asOneGroup(commands: string): string {
  return `trap 'echo "slipway: the script arrived incomplete, so nothing was installed" >&2; exit 1' EXIT
{
${commands}exit
}
`;
}

/**
 * Ends the script unless it can change this machine, and defines `await_result` and `keep_configured_node`.
 * On Ubuntu, needrestart would restart the server's other services after an installation.
 */
export function checkServer({ settings, discovery, waitSeconds }: ServerOptions): string {
  return `export NEEDRESTART_SUSPEND=1
[ "$(id -u)" = 0 ] || fail 'this script needs root, so nothing was installed; pipe it to "sudo sh"'
[ -d /run/systemd/system ] || fail 'this machine does not run systemd, so nothing was installed'
has_same_settings() { [ -e ${settingsFile} ] && [ "$(digest <${settingsFile})" = ${sha256(settings)} ]; }
${checkSiteFiles(discovery)}
${awaitFunctions(waitSeconds)}
${keepFunction}
keep_configured_node`;
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/** A site in the agent's directory shares `agent.yaml` and the token's path with it. */
function checkSiteFiles(discovery: string): string {
  const provisioner = quoteWord(join(systemDirectory, sitePaths.provisioner));
  const token = join(systemDirectory, sitePaths.token);
  return `if [ -e ${provisioner} ] && ! has_same_settings; then
  tr -s ' "' '\\n\\n' <${settingsFile} | grep -qxF -e ${quoteWord(discovery)} ||
    fail "this machine has another site in ${systemDirectory}, whose agent.yaml the node's would replace, so nothing was installed"
  [ ! -e ${quoteWord(token)} ] ||
    fail "this machine has a site, and the node's token would replace ${token}, so nothing was installed. Move that file away if the site does not need it"
fi`;
}

function awaitFunctions(seconds: number | undefined): string {
  if (seconds === undefined) return 'can_await() { false; }';
  return `can_await() { slipway-agent --help </dev/null | grep -q '^  wait '; }
await_result() {
  can_await || fail 'this version of the agent cannot report its result; see "slipway fleet"'
  say "waiting for the site"
  slipway-agent wait --config ${settingsFile} --timeout ${seconds}s </dev/null
}`;
}

/** Other settings could rename a configured node or cut it off, and another package could downgrade its agent. */
const keepFunction = `keep_configured_node() {
  has slipway-agent && [ -e ${settingsFile} ] || return 0
  state=$(slipway-agent status --json --config ${settingsFile} </dev/null) ||
    fail "cannot read the state of the installed agent, so its settings were not changed. Correct the error above, or delete ${agentSettingsPath}"
  [ "$(field mode)" != provisioning ] || return 0
  has_same_settings ||
    fail "this machine is already the node $(field identity), with other settings, which were not changed. To replace them, first run this on it: systemctl stop slipway-agent && slipway agent reset"
  say "this machine is already the node $(field identity), so its settings and files were not changed"
  if can_await; then await_result; fi
  exit
}`;
