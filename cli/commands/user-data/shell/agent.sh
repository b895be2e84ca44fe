# shellcheck shell=sh
# Installs the agent from the verified file $package.$format.
#
# A .deb or an .rpm replaces only an older version. An archive replaces any version.

# An archive declares no dependencies, so its agent is run once, below /usr/local because /tmp may be mounted noexec.
try_archive() (
  trial=$(mktemp -d /usr/local/.slipway-XXXXXX) || exit
  trap 'rm -rf "$trial"' EXIT
  tar -xzf "$package.tar" -C "$trial" || exit
  [ ! -e "$trial/bin/slipway-agent" ] || "$trial/bin/slipway-agent" --version
)

# An entry for a directory would change the mode of an existing one, and only GNU tar has an option against that.
unpack_archive() {
  # shellcheck disable=SC2046 # The paths have no spaces.
  tar -xzf "$package.tar" -C /usr/local $(tar -tzf "$package.tar" | grep -v '/$')
}

install_agent() {
  if [ "$format" = tar ]; then
    say 'installing the agent'
    step 'the agent does not run on this machine, so nothing was installed' try_archive
    step 'cannot unpack the agent package' unpack_archive
    return
  fi
  if has_package "$package.$format" </dev/null 2>/dev/null; then
    say 'the agent is already installed'
    return
  fi
  # This keeps the package from starting the agent, whose first activation the script's own restart could interrupt.
  export SLIPWAY_UPGRADE_VERSION=
  install_now 'the agent package' 'Correct that, or use the .tar.gz, and try again' "$package.$format"
  unset SLIPWAY_UPGRADE_VERSION
}
