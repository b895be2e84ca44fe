#!/bin/sh
# Returns an empty reply for node NUMBER and configures all other nodes.
#
#   nothing-for.sh NUMBER

request=$(head -c 200)
[ "$(expr "$request" : '.*"identity": *"node-0*\([0-9]*\)')" != "$1" ] || exit 0
echo '{"configuration": {"plugin.choria.server.provision": "false"}}'
