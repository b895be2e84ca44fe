// Builds the shell commands of a script that carries the agent's package, for a pipe to a running server.

import { join } from 'node:path';
import { quoteWord } from '../../../shared/process/shell-words.js';
import { sitePaths } from '../../site/file-table.js';
import { systemDirectory } from '../../site/layout.js';
import { agentSettingsPath } from './agent-settings.js';
import { type CarriedPackage, platformOf } from './carried-package.js';
import { installers, machines } from './script-platforms.js';

const packageMarker = '# The agent package follows.';

/** A shell reads ahead in a pipe, by up to 8 KiB in dash, and that part never reaches the command that reads the package. */
const padding = `#${'-'.repeat(62)}\n`.repeat(1024);

/**
 * Returns the commands followed by the package. A shell runs a group only once it has read all of it, so a cut in the
 * commands runs none of them. The package is not a here-document, because bash would read it byte by byte.
 */
export function withPackage(commands: string, { content }: CarriedPackage): string {
  const lines = content.toString('base64').replaceAll(/.{1,4096}/g, '$&\n');
  return `trap 'echo "slipway: the script arrived incomplete, so nothing was installed" >&2; exit 1' EXIT
{
${commands}exit
}
${padding}${packageMarker}
${lines}`;
}

/**
 * Checks that the script can run here. A site in the agent's directory shares `agent.yaml` and the token's path with it.
 *
 * @param discovery an address of the script's own site
 */
export function checkServer(discovery: string): string {
  const provisioner = quoteWord(join(systemDirectory, sitePaths.provisioner));
  const token = quoteWord(join(systemDirectory, sitePaths.token));
  return `[ "$(id -u)" = 0 ] || fail 'this script needs root, so nothing was installed; pipe it to "sudo sh"'
[ -d /run/systemd/system ] || fail 'this machine does not run systemd, so nothing was installed'
if [ -e ${provisioner} ]; then
  grep -qsF -e ${quoteWord(discovery)} ${quoteWord(agentSettingsPath)} && { has slipway-agent || [ ! -e ${token} ]; } ||
    fail "this machine has a site in ${systemDirectory}, whose agent.yaml or token the node's would replace, so nothing was installed"
fi`;
}

/**
 * Ends the script on a configured node, because other settings could rename the node or cut it off, and the package could
 * downgrade its agent.
 *
 * @param report the commands that print the node's result
 */
export function keepConfiguredNode(settings: string, report: string): string {
  const path = quoteWord(agentSettingsPath);
  return `if has slipway-agent && [ -e ${path} ]; then
  state=$(slipway-agent status --json --config ${path} </dev/null) || state=
  [ -n "$state" ] || [ ! -e /var/lib/slipway-agent ] || fail "cannot read the state of the installed agent, so nothing was changed"
  if [ -n "$state" ] && [ "$(field mode)" != provisioning ]; then
    printf %s ${quoteWord(settings)} | digest >"$directory/settings"
    digest <${path} | grep -qxFf "$directory/settings" ||
      fail "this machine is already the node $(field identity), with other settings, so nothing was changed. To replace them, first run \\"slipway agent reset\\" on it"
    say "this machine is already the node $(field identity), so nothing was changed"
    ${report}
    exit
  fi
fi`;
}

/** The commands leave the verified file `$package.$format`. */
export function receiveCommands({ name, sha256 }: CarriedPackage): string {
  return `machine=$(uname -m)
case $machine in
  ${machines.amd64}) architecture=amd64 ;;
  ${machines.arm64}) architecture=arm64 ;;
  *) fail "Slipway has no agent for this $machine machine, so nothing was installed" ;;
esac
if has ${installers.deb}; then format=deb; elif has ${installers.rpm}; then format=rpm; else format=tar; fi
[ $architecture = ${name.architecture} ] && has ${installers[name.format]} ||
  fail "the package for ${platformOf(name)} does not fit this machine, so nothing was installed; pass --platform $format-$architecture"
package=$directory/slipway-agent format=${name.format === 'tar' ? 'tar.gz' : name.format}
marker=${quoteWord(packageMarker)}
if [ -f "$0" ] && grep -qxF "$marker" "$0"; then exec <"$0"; fi
say ${quoteWord(`receiving version ${name.version} of the agent`)}
sed "1,/^$marker\\$/d" | base64 -d >"$package.$format" 2>/dev/null || check_disk || true
[ "$(digest <"$package.$format")" = ${sha256} ] ||
  fail "the agent package arrived incomplete or damaged, so nothing was installed$cause"${name.format === 'deb' ? checkDeb : ''}`;
}

/** A 64-bit kernel can run a 32-bit system. */
const checkDeb = `
[ "$(dpkg-deb --field "$package.deb" Architecture)" = "$(dpkg --print-architecture)" ] ||
  fail "the agent package is not for this $(dpkg --print-architecture) system, so nothing was installed"`;
