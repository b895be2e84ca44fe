#!/bin/sh
# Puts the same random stamp in every part of the reply, so that tests can detect files from different replies.
cat >/dev/null
read -r stamp </proc/sys/kernel/random/uuid
cat <<REPLY
{"configuration": {"plugin.choria.server.provision": "false", "stamp": "$stamp"},
 "action_policies": {"stamp.policy": "$stamp"},
 "opa_policies": {"stamp.rego": "$stamp"}}
REPLY
