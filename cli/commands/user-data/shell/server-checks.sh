# shellcheck shell=sh
# Provides the checks that protect what a running server already has: a site, a configured node and its packages.

has_same_settings() { [ -e "$settings" ] && [ "$(digest <"$settings")" = "$settings_sha256" ]; }

# A site in the agent's directory shares agent.yaml and the token's path with it.
check_site_files() {
  [ -e "$site_settings" ] && ! has_same_settings || return 0
  tr -s ' "' '\n' <"$settings" | grep -qxF -e "$discovery" ||
    fail "this machine has another site in ${site_settings%/*}, whose agent.yaml the node's would replace, so nothing was installed"
  [ ! -e "$site_token" ] ||
    fail "this machine has a site, and the node's token would replace $site_token, so nothing was installed. Move that file away if the site does not need it"
}

# Succeeds if the machine is a configured node. Ends the script if it has other settings, because these could rename the node
# or cut it off.
is_configured() {
  has slipway-agent && [ -e "$settings" ] || return
  state=$(slipway-agent status --json --config "$settings" </dev/null) ||
    fail "cannot read the state of the installed agent, so its settings were not changed. Correct the error above, or delete $settings"
  [ "$(field mode)" != provisioning ] || return
  has_same_settings ||
    fail "this machine is already the node $(field identity), with other settings, which were not changed. To replace them, first run this on it: systemctl stop slipway-agent && slipway agent reset"
}

# These print the installed packages that the plan in $log would replace or remove.
# A package that an interrupted dpkg has only partly unpacked must be installed again.
deb_changes() {
  sed -En 's/^(Remv|Purg) ([^ :]+).*/\2/p' "$log"
  sed -En 's/^Inst ([^ :]+)[^ ]* \[.*/\1/p' "$log" | while read -r name; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$name")" = half-installed ] || echo "$name"
  done
}
rpm_changes() {
  sed -En '/^(Upgrading|Downgrading|Removing)/,/^(Install|Skipping|Transaction)/s/^ ([^ ]+).*/\1/p; s/^ +replacing +([^ ]+).*/\1/p' "$log"
}

# An upgrade or a removal can interrupt a service. The plan may change only the agent, and a package that --install names
# with its version.
check_plan() {
  changes='' permitted=$(echo " slipway-agent= $*" | sed -E 's/:[a-z0-9]+=/=/g')
  for name in $("${manager}_changes" | sort -u); do
    case $permitted in *" $name="*) ;; *) changes="$changes $name" ;; esac
  done
  [ -n "$changes" ] || return 0
  : >"$log"
  cause=": it would upgrade or remove these installed packages:$changes. Make that change yourself when it is safe, and try again"
  return 1
}
