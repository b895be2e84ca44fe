#!/bin/sh
# Runs the x509 example and adds a stamp, prefixed with NAME, to the configuration and every policy. Uses the CA in
# X509_CA_DIR.
#
#   stamped-x509.sh NAME
set -eu
read -r uuid </proc/sys/kernel/random/uuid
stamp=$1-$uuid
reply=$("$(dirname "$0")/../../../examples/helpers/x509.sh")
printf '%s\n' "$reply" | sed "s/^  \"configuration\": {\$/\
  \"action_policies\": {\"stamp.policy\": \"$stamp\"}, \"opa_policies\": {\"stamp.rego\": \"$stamp\"},\
  \"configuration\": { \"stamp\": \"$stamp\",/"
