#!/bin/sh
# A minimal certificate authority for testing x509.sh and x509.py. Replace it with your own signing command.
# Needs OpenSSL 1.1.1 or newer.
#
#   x509-ca.sh sign IDENTITY <request.pem >certificate.pem
#   x509-ca.sh ca >ca.pem
#
# Exit codes: 0 on success. Any other code is an error, with the reason on standard error. Your own command can exit
# with 75 for a temporary failure, which defers the node.
#
# The CA is created on first use in X509_CA_DIR (default ~/.slipway-example-ca). Only the owner can read it, because
# its key can sign any name. Certificates are valid for X509_DAYS days (default 365).

set -eu
umask 077
dir=${X509_CA_DIR:-${HOME:?set HOME or X509_CA_DIR}/.slipway-example-ca}
file=$dir/ca-with-key.pem
days=${X509_DAYS:-365}
work=$(mktemp -d)
new=
trap 'rm -rf "$work" ${new:+"$new"}' EXIT

fail() {
  printf 'x509-ca.sh: %s\n' "$1" >&2
  exit 1
}

# Prints the certificate profiles, so that the result does not depend on the system's openssl.cnf.
settings() {
  cat <<CONFIG
[req]
prompt = no
distinguished_name = name
[name]
CN = Example CA
[ca]
default_ca = signer
[signer]
database = "$work/index"
serial = "$work/serial"
new_certs_dir = "$work"
policy = subject
[subject]
commonName = supplied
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
  mkdir -p "$dir" && [ -w "$dir" ] || fail "cannot create the CA in $dir; set X509_CA_DIR to a writable directory"
  settings example >"$work/settings"
  run openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -config "$work/settings" \
    -keyout "$work/key.pem" -out "$work/request.pem"
  issue -selfsign -keyfile "$work/key.pem" -extensions authority -days 3650
  new=$(mktemp "$dir/new.XXXXXX")
  cat "$work/key.pem" "$work/certificate.pem" >"$new"
  ln "$new" "$file" 2>"$work/log" || [ -e "$file" ] || fail "$(cat "$work/log")"
}

# Slipway has already validated the CSR's signature, key and common name, and applied the deny list. Extensions in
# the CSR, including alternative names, are not copied.
sign() {
  settings "$1" >"$work/settings"
  cat >"$work/request.pem"
  issue -cert "$file" -keyfile "$file" -extensions node -days "$days"
  cat "$work/certificate.pem"
}

# Signs request.pem. The certificate is valid from five minutes ago, because a node's clock may be behind.
issue() {
  start=$(($(date +%s) - 300))
  # GNU date takes -d, and BSD date takes -r.
  start=$(date -u -d "@$start" +%y%m%d%H%M%SZ 2>/dev/null || date -u -r "$start" +%y%m%d%H%M%SZ)
  : >"$work/index"
  openssl rand -hex 16 >"$work/serial"
  run openssl ca -batch -notext -md sha256 -config "$work/settings" -startdate "$start" "$@" \
    -in "$work/request.pem" -out "$work/certificate.pem"
}

# Hides the command's standard error unless it fails.
run() { "$@" 2>"$work/log" || { cat "$work/log" >&2; exit 1; }; }

# A function on the left of && would run without set -e.
case "${1-} $#" in
'ca 1')
  make_ca
  openssl x509 -in "$file"
  ;;
'sign 2')
  # The name goes into an OpenSSL configuration file, so a line break would inject a setting.
  case $2 in '' | *[!a-z0-9._-]*) echo "x509-ca.sh: that is no identity: $2" >&2 && exit 2 ;; esac
  make_ca
  sign "$2"
  ;;
*) echo 'usage: x509-ca.sh ca | x509-ca.sh sign IDENTITY <request.pem' >&2 && exit 2 ;;
esac
