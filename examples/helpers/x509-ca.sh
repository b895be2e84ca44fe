#!/bin/sh
# A minimal certificate authority for testing x509.sh and x509.py. Replace it with your own signing command.
# Needs OpenSSL 1.1.1 or newer.
#
#   x509-ca.sh sign IDENTITY <request.pem >certificate.pem
#   x509-ca.sh ca >ca.pem
#
# Exit codes: 0 on success; 75 for a temporary failure, which defers the node. Any other code is an error, with the
# reason on standard error.
#
# The CA is created on first use in X509_CA_DIR (default ~/.slipway-example-ca). Only the owner can read it, because
# its key can sign any name. Certificates are valid for X509_DAYS days (default 365).

set -eu
umask 077
dir=${X509_CA_DIR:-${HOME:?set HOME or X509_CA_DIR}/.slipway-example-ca}
file=$dir/ca-with-key.pem
days=${X509_DAYS:-365}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints the certificate profiles, so that the result does not depend on the system's openssl.cnf.
settings() {
  cat <<CONFIG
[req]
prompt = no
distinguished_name = name
[name]
CN = Example CA
[authority]
basicConstraints = critical, CA:TRUE
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
[node]
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature, keyEncipherment
extendedKeyUsage = serverAuth, clientAuth
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
subjectAltName = DNS:$1
CONFIG
}

# Writes a temporary file and hard-links it into place, so concurrent helpers never see a partial CA. The first link
# wins.
make_ca() {
  if [ -e "$file" ]; then return; fi
  mkdir -p "$dir"
  settings example >"$work/settings"
  run openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -sha256 \
    -config "$work/settings" -extensions authority -keyout "$work/key.pem" -out "$work/certificate.pem"
  new=$(mktemp "$dir/new.XXXXXX")
  cat "$work/key.pem" "$work/certificate.pem" >"$new"
  ln "$new" "$file" 2>/dev/null || [ -e "$file" ] || exit 75
  rm "$new"
}

# Slipway has already validated the CSR's signature, key and common name, and applied the deny list. Extensions in
# the CSR, including alternative names, are not copied.
sign() {
  settings "$1" >"$work/settings"
  cat >"$work/request.pem"
  run openssl x509 -req -in "$work/request.pem" -days "$days" -sha256 -set_serial "0x$(openssl rand -hex 16)" \
    -CA "$file" -CAkey "$file" -extfile "$work/settings" -extensions node -out "$work/certificate.pem"
  cat "$work/certificate.pem"
}

# Hides the command's standard error unless it fails.
run() { "$@" 2>"$work/log" || { cat "$work/log" >&2; exit 1; }; }

case "${1-} $#" in
'ca 1') make_ca && openssl x509 -in "$file" ;;
'sign 2')
  # The name goes into an OpenSSL configuration file, so a line break would inject a setting.
  case $2 in '' | *[!a-z0-9._-]*) echo "x509-ca.sh: that is no identity: $2" >&2 && exit 2 ;; esac
  make_ca && sign "$2"
  ;;
*) echo 'usage: x509-ca.sh ca | x509-ca.sh sign IDENTITY <request.pem' >&2 && exit 2 ;;
esac
