#!/bin/sh
# Keeps nodes in provisioning mode until FILE exists.
#
#   not-yet.sh FILE

cat >/dev/null
provision=true
[ ! -e "$1" ] || provision=false
printf '{"configuration": {"plugin.choria.server.provision": "%s"}}\n' "$provision"
