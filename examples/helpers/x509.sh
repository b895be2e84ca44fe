#!/bin/sh
# Signs each node's CSR with the site's certificate authority (features.pki). The node generates its own key, and
# Slipway validates the CSR.
#
# Needs sed and awk. Set X509_CA to your signing command, which reads a PEM CSR and prints a PEM certificate, as
# x509-ca.sh does.

set -eu
ca=${X509_CA:-$(dirname "$0")/x509-ca.sh}

later() {
  printf '{"defer": true, "msg": "%s", "retry_after": "1m"}\n' "$1"
  exit 0
}

# Escapes line breaks for a JSON string. PEM needs no other escaping.
lines_to_json() { awk '{ printf "%s\\n", $0 }'; }

# The input is one line with a fixed key order:
#   {"identity":"…","csr":{"csr":"…","public_key":"…","ssldir":"…"},…
# Free-form node data comes later, so sed can safely extract these values. Use a JSON parser, such as jq, for
# anything else.
request=$(cat)
value() { printf '%s\n' "$request" | sed -n "s/^{\"identity\":\"$1.*/\\1/p"; }
identity=$(value '\([a-z0-9._-]*\)"')
csr=$(value '[a-z0-9._-]*","csr":{"csr":"\([^"]*\)"')
ssldir=$(value '[a-z0-9._-]*","csr":{"csr":"[^"]*","public_key":"[^"]*","ssldir":"\([^"\\]*\)"')

[ -n "$identity" ] || { echo 'x509.sh: the input is not what Slipway writes' >&2; exit 1; }
[ -n "$csr" ] && [ -n "$ssldir" ] || later 'there is no certificate signing request: is features.pki set?'

# Defers the node if the signing command exited with 75. Any other error fails the helper, and the command's standard
# error appears in the provisioner's log.
unsigned() {
  [ "$1" != 75 ] || later 'the certificate authority cannot sign now'
  exit 1
}
certificate=$(printf '%s\n' "$csr" | sed 's/\\r//g; s/\\n/\
/g' | "$ca" sign "$identity") || unsigned $?
authority=$("$ca" ca) || unsigned $?

# Without "plugin.choria.server.provision", the node can restart into provisioning mode.
# All values must be strings, including numbers.
cat <<REPLY
{
  "certificate": "$(printf '%s\n' "$certificate" | lines_to_json)",
  "ca": "$(printf '%s\n' "$authority" | lines_to_json)",
  "ssldir": "$ssldir",
  "configuration": {
    "identity": "$identity",
    "plugin.choria.server.provision": "false",
    "plugin.security.provider": "file",
    "plugin.security.file.certificate": "$ssldir/certificate.pem",
    "plugin.security.file.key": "$ssldir/private.pem",
    "plugin.security.file.ca": "$ssldir/ca.pem",
    "plugin.choria.middleware_hosts": "broker.example.net:4222",
    "collectives": "mcollective",
    "registerinterval": "300"
  }
}
REPLY
