#!/bin/sh
# Enrols nodes in a Choria organisation, in which they authenticate with tokens that Slipway signs
# (features.ed25519, jwt_signing_key). The node generates its own key, which never leaves it.
#
# Needs sed. Reads the organisation's public key from a file written by "slipway keys new KEY --public FILE".
# The brokers accept only tokens that chain to this key.

set -eu
issuer_file=${ORG_ISSUER_FILE:-/etc/slipway/issuer.public}

later() {
  printf '{"defer": true, "msg": "%s", "retry_after": "1m"}\n' "$1"
  exit 0
}

# The input is one line with a fixed key order:
#   {"identity":"…","csr":null,"ed25519_pubkey":{"public_key":"…","directory":"…","signature":"…"},…
# Free-form node data comes later, so sed can safely extract these values. Use a JSON parser, such as jq, for
# anything else.
request=$(cat)
value() { printf '%s\n' "$request" | sed -n "s/^{\"identity\":\"$1.*/\\1/p"; }
identity=$(value '\([a-z0-9._-]*\)"')
directory=$(value '[a-z0-9._-]*","csr":null,"ed25519_pubkey":{"public_key":"[0-9a-f]*","directory":"\([^"\\]*\)"')

[ -n "$identity" ] || { echo 'org-issuer.sh: the input is not what Slipway writes' >&2; exit 1; }
[ -n "$directory" ] || later 'there is no key of the node: is features.ed25519 set?'
[ -r "$issuer_file" ] || later "the public key of the organisation cannot be read: $issuer_file"
issuer=$(tr -d '[:space:]' <"$issuer_file")
[ -n "$issuer" ] || { echo "org-issuer.sh: $issuer_file is empty" >&2; exit 1; }

# Without "plugin.choria.server.provision", the node can restart into provisioning mode.
# server_claims go into the server token; "exp" is in seconds from now (one year).
cat <<REPLY
{
  "configuration": {
    "identity": "$identity",
    "plugin.choria.server.provision": "false",
    "plugin.security.provider": "choria",
    "plugin.security.issuer.names": "choria",
    "plugin.security.issuer.choria.public": "$issuer",
    "plugin.security.choria.token_file": "$directory/server.jwt",
    "plugin.security.choria.seed_file": "$directory/server.seed",
    "plugin.choria.middleware_hosts": "broker.example.net:4222",
    "collectives": "choria",
    "registerinterval": "300"
  },
  "server_claims": {
    "exp": 31536000,
    "permissions": { "streams": true, "submission": true }
  }
}
REPLY
