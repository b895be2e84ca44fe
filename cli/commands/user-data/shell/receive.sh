# shellcheck shell=sh
# Provides get_agent, which reads and verifies the package that follows the script's commands.

check_platform() {
  machine=$(uname -m)
  case $machine in
    x86_64) fitting=amd64 ;;
    aarch64) fitting=arm64 ;;
    *) fail "Slipway has no agent for this $machine machine, so nothing was installed" ;;
  esac
  case $format-$architecture in "$manager-$fitting" | "tar-$fitting") return ;; esac
  fail "the package for $format-$architecture does not fit this machine, so nothing was installed; pass --platform ${manager:-tar}-$fitting"
}

get_agent() {
  check_platform
  package=$directory/slipway-agent
  if [ -f "$0" ] && grep -qxF "$marker" "$0"; then exec <"$0"; fi
  say "receiving version $version of the agent"
  LC_ALL=C sed "1,/^$marker\$/d" | base64 -d >"$package.$format" 2>/dev/null || check_disk ||
    fail "cannot receive the agent package$cause. Nothing was installed; free some space, or set TMPDIR"
  [ "$(digest <"$package.$format")" = "$expected" ] ||
    fail "the agent package arrived incomplete or damaged, so nothing was installed"
  # A 64-bit kernel can run a 32-bit system.
  [ "$format" != deb ] || [ "$(dpkg-deb --field "$package.deb" Architecture)" = "$(dpkg --print-architecture)" ] ||
    fail "the agent package is not for this $(dpkg --print-architecture) system, so nothing was installed"
}
