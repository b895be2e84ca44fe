# shellcheck shell=sh
# Joins a running server, on which a person runs the script and reads its output. It ends here if it waits for the result.
#
# The script can be run again. A node in provisioning mode gets the new token and settings, so that a wrong flag can be
# corrected. A configured node keeps its agent, token and settings, and gets only the packages and SSH keys that it lacks.
# Its agent is started if it is stopped. If its settings differ from the script's, the script fails.

quiet=true
# An old server often has a source that is gone, so only the errors of a network or a busy mirror are retried.
late_apt_source='Failed to fetch .*  .*(resolv|[Cc]onnect|timed out|Error reading|Undetermined|mismatch|unexpected size)|Failed to fetch .*  (5..|429) '
late_dnf_source="Curl error .([5-7]|18|28|35|52|55|56).:|Status code: (5|429)|checksum doesn't match"
late_source="$late_apt_source|$late_dnf_source"
# On Ubuntu, needrestart would restart the server's other services after an installation.
export NEEDRESTART_SUSPEND=1

can_await() { slipway-agent --help </dev/null | grep -q '^  wait '; }
await_result() {
  say 'waiting for the site'
  slipway-agent wait --config "$settings" --timeout "${wait_seconds}s" </dev/null
}

[ "$(id -u)" = 0 ] || fail 'this script needs root, so nothing was installed; pipe it to "sudo sh"'
[ -d /run/systemd/system ] || fail 'this machine does not run systemd, so nothing was installed'
# A masked unit is a link to /dev/null.
[ ! -c /etc/systemd/system/slipway-agent.service ] ||
  fail 'the agent is masked on this machine, so nothing was installed; first run: systemctl unmask slipway-agent'
check_site_files
find_manager

# The agent's package comes first, so that nothing else changes if it does not fit. A configured node keeps its agent.
# The node is checked after each stage, because only an installed agent can read its state, and a running one can change it.
if ! is_configured && $has_agent; then
  get_agent
  install_agent
  is_configured || true
fi
install_packages
authorize_keys
enable_agent

if is_configured; then
  say "this machine is already the node $(field identity), so its settings and files were not changed"
  # A restart could interrupt an update.
  step 'cannot start the agent' systemctl start --no-block slipway-agent.service
  if [ -n "$wait_seconds" ] && can_await; then await_result; fi
  exit
fi

write_files
if [ -n "$wait_seconds" ]; then
  step 'cannot start the agent' systemctl restart slipway-agent.service
  can_await || fail 'this version of the agent cannot report its result; see "slipway fleet"'
  await_result
  exit
fi
