#!/bin/sh
# Like stamped.sh, but prefixes the stamp with NAME. Also puts the stamp in the server token and the CA field.
#
#   stamped-by.sh NAME
cat >/dev/null
read -r uuid </proc/sys/kernel/random/uuid
stamp=$1-$uuid
cat <<REPLY
{"configuration": {"plugin.choria.server.provision": "false", "stamp": "$stamp"},
 "action_policies": {"stamp.policy": "$stamp"},
 "opa_policies": {"stamp.rego": "$stamp"},
 "ca": "$stamp",
 "server_claims": {"collectives": ["$stamp"]}}
REPLY
