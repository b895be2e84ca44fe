# Packs the staged tree in $SLIPWAY_TREE. archives.ts defines agent_version, agent_requires and _binary_payload.

# The runtime must stay unmodified, and may be for another architecture.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_filedigest_algorithm 8

Name: slipway-agent
Version: %{agent_version}
Release: 1
Summary: Slipway provisioning agent
License: Apache-2.0 AND GPL-3.0-or-later WITH GCC-exception-3.1
AutoReqProv: no
Requires: %{agent_requires}

%description
Reports this machine to a Slipway site and applies the configuration that it
receives. Includes its own Node.js runtime.

%install
mkdir -p "%{buildroot}"
cp -a "$SLIPWAY_TREE" "%{buildroot}/usr"

%files
%defattr(-,root,root,-)
/usr/bin/slipway-agent
/usr/sbin/slipway
/usr/lib/slipway-agent
/usr/lib/systemd/system/*.service
%license /usr/share/doc/slipway-agent

# In these scripts, $1 is the number of versions that will be installed afterwards.
%post
if [ "$1" = 1 ] && command -v systemctl >/dev/null; then
  systemctl --quiet enable slipway-agent.service || true
fi

%posttrans
# systemd is not running while an image is built.
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
# The agent sets SLIPWAY_UPGRADE_VERSION for its upgrade hook, and exits by itself after that.
if [ -e /etc/slipway/agent.yaml ] && [ -z "${SLIPWAY_UPGRADE_VERSION+set}" ]; then
  if systemctl --quiet is-enabled slipway-agent.service || systemctl --quiet is-active slipway-agent.service; then
    # The unit waits for the network, which may be waiting for this script.
    systemctl restart --no-block slipway-agent.service || true
  fi
fi

%preun
if [ "$1" = 0 ] && command -v systemctl >/dev/null; then
  systemctl --quiet disable slipway-agent.service || true
  if [ -d /run/systemd/system ] && [ -z "${SLIPWAY_UPGRADE_VERSION+set}" ]; then
    systemctl stop slipway-agent.service || true
  fi
fi

%postun
if [ "$1" = 0 ]; then
  # A managed agent downloads other versions into this directory.
  rm -rf /usr/lib/slipway-agent/versions
  rmdir /usr/lib/slipway-agent 2>/dev/null || true
  if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
fi
