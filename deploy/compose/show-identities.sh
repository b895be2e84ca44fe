#!/bin/sh
# Usage: show-identities.sh COUNT. Waits up to two minutes for COUNT mock nodes to enrol, and prints the bindings.

set -eu
names='node-*.swarm.local'

for _ in $(seq 40); do
  sleep 3
  [ "$(slipway identity list --match "$names" 2>/dev/null | grep -c SHA256:)" -lt "$1" ] || break
  # A new machine needs approval if the provisioner's volume has a confirmed node of that name without a binding.
  slipway identity approve --match "$names" --yes 2>/dev/null || true
done
exec slipway identity list
