# shellcheck shell=sh
# Starts the agent without waiting for it, because the agent waits for cloud-init, which may be running this script.

step 'cannot start the agent' systemctl restart --no-block slipway-agent.service

# The agent creates its key only after cloud-init has finished, so a background job waits for it. Until the agent runs, its
# status can show the key of the machine from which the image was taken. The job waits for cloud_init_timeout and 15 more
# minutes, and prints nothing if the machine reboots first.
announce_key() {
  trap '' HUP
  log=/dev/null waited=0
  while [ $waited -lt "$key_seconds" ]; do
    state=$(slipway-agent status --json --config "$settings") || state=''
    key=$(field nodeKey)
    if [ "$(field running)" = true ] && [ -n "$key" ]; then
      report "if this node needs approval, run: slipway identity approve $(field identity) $key"
      return
    fi
    sleep 5
    waited=$((waited + 5))
  done
  report 'the agent has not reported a node key; see "journalctl -u slipway-agent"'
}
if has slipway-agent; then (exec </dev/null >/dev/null 2>&1; announce_key) & fi
