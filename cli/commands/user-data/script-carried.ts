// Appends the agent's package to a script, and builds the commands that read it back.

import type { PackageFormat } from '../../../shared/agent/package-name.js';
import { quoteWord } from '../../../shared/process/shell-words.js';
import { type CarriedPackage, platformOf } from './carried-package.js';
import { installers, machines } from './script-platforms.js';

const packageMarker = '# The agent package follows.';

/** A shell buffers its input, by up to 8 KiB in dash. The padding keeps the start of the package out of that buffer. */
const padding = `#${'-'.repeat(62)}\n`.repeat(1024);

/** Returns the text that follows the commands. It is not a here-document, because bash would read that byte by byte. */
export function packageText({ content }: CarriedPackage): string {
  return `${padding}${packageMarker}\n${content.toString('base64').replaceAll(/.{1,4096}/g, '$&\n')}`;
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
  fail "the agent package arrived incomplete or damaged, so nothing was installed$cause"${contentChecks[name.format]}`;
}

/**
 * A .deb is compared with dpkg's architecture, because a 64-bit kernel can run a 32-bit system. An archive declares no
 * dependencies, so its agent is run once, below /usr/local because /tmp may be mounted noexec.
 */
const contentChecks: Readonly<Record<PackageFormat, string>> = {
  deb: `
[ "$(dpkg-deb --field "$package.deb" Architecture)" = "$(dpkg --print-architecture)" ] ||
  fail "the agent package is not for this $(dpkg --print-architecture) system, so nothing was installed"`,
  rpm: '',
  tar: `
try_archive() (
  trial=$(mktemp -d /usr/local/.slipway-XXXXXX) || exit
  trap 'rm -rf "$trial"' EXIT
  tar -xzf "$package.tar.gz" -C "$trial" && "$trial/bin/slipway-agent" --version
)
step "the agent does not run on this machine, so nothing was installed" try_archive`,
};
