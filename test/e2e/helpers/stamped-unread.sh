#!/bin/sh
# Like stamped.sh, but faster: it does not read its input and starts no other process.
read -r stamp </proc/sys/kernel/random/uuid
echo "{\"configuration\": {\"plugin.choria.server.provision\": \"false\", \"stamp\": \"$stamp\"},
 \"action_policies\": {\"stamp.policy\": \"$stamp\"},
 \"opa_policies\": {\"stamp.rego\": \"$stamp\"}}"
