#!/bin/sh
# Usage: show-identities.sh COUNT. Waits up to two minutes for COUNT mock nodes to enrol, and prints the bindings.

set -eu
names='node-*.swarm.local'

for _ in $(seq 40); do
  sleep 3
  [ "$(slipway identity list --match "$names" 2>/dev/null | grep -c SHA256:)" -lt "$1" ] || break
  # A new machine needs approval if the provisioner's volume has a confirmed node of that name without a binding.
  slipway identity pending 2>/dev/null | awk '$1 ~ /^node-[0-9]+\.swarm\.local$/ { print $1, $2 }' |
    xargs -r -n 2 slipway identity approve || true
done
slipway identity list
# "docker compose up --wait" fails if a container exits.
exec tail -f /dev/null
