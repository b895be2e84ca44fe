#!/bin/sh
# Generates the credentials for docker-compose.yml: the CAs, certificates, the token signing key, the
# provisioning token and the dashboard's token. Each service gets only the files that it needs, in its own volume, so
# nodes never see the CA key.
# Existing credentials are kept. To regenerate them, run "docker-compose down --volumes".

set -eu
umask 077
cd /trust/authority

# The commands print advice for setting up a site by hand, which does not apply here.
exec >/dev/null

slipway certs dev certs --admin admin --operator dashboard
[ -e node-cas ] || slipway ca create node-cas
[ -s dashboard.token ] || od -An -N32 -tx1 -v -w32 /dev/urandom | tr -d ' ' >dashboard.token
[ -e site.public ] || slipway keys new site.seed --public site.public --force
[ -e provisioning.jwt ] ||
  slipway token provisioning provisioning.jwt --signing-key site.seed --ca certs/ca.pem --default --force
# A mock node in a new container has a new node key, so its token may replace the key that is bound to its name.
mkdir -p nodes
[ -e nodes/provisioning.jwt ] ||
  slipway token provisioning nodes/provisioning.jwt --signing-key site.seed --ca certs/ca.pem --default --force \
    --secret-file provisioning.jwt.secret --identity '*' --rebindable

# distribute VOLUME FILE...: replaces each file atomically, because a running service may be reading it.
distribute() {
  to=/trust/$1
  shift
  for file; do
    cp -p "$file" "$to/.new"
    mv "$to/.new" "$to/$(basename "$file")"
  done
}
distribute discovery certs/ca.pem certs/discovery.pem certs/discovery-key.pem site.public
distribute provisioner certs/ca.pem certs/provisioner.pem certs/provisioner-key.pem site.public site.seed \
  provisioning.jwt.secret node-cas/node-ca.pem node-cas/node-ca-key.pem node-cas/ssh-ca-key.pem
distribute nodes nodes/provisioning.jwt
distribute dashboard certs/ca.pem certs/dashboard.pem certs/dashboard-key.pem dashboard.token
distribute reset certs/ca.pem certs/operator.pem certs/operator-key.pem
