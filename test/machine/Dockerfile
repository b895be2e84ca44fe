# Debian machines for the machine test, with systemd as PID 1.
# The base image is the one that the other container tests use, so no further image has to be pulled.

FROM node:26-bookworm-slim AS base
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
      systemd curl openssl openssh-client >/dev/null \
 && rm -f /usr/sbin/policy-rc.d \
 && systemctl mask getty.target console-getty.service systemd-binfmt.service systemd-sysctl.service \
      proc-sys-fs-binfmt_misc.automount systemd-modules-load.service systemd-pstore.service
ENV container=docker
STOPSIGNAL SIGRTMIN+3
# The engine mounts the container's own cgroup read-only, and systemd needs to write to it (cgroup v1 or v2).
# It also mounts its own /etc/hostname. A test that creates /own-hostname boots with the file below that mount.
CMD ["sh", "-c", "mount -o remount,bind,rw /sys/fs/cgroup/systemd || mount -o remount,bind,rw /sys/fs/cgroup; [ ! -e /own-hostname ] || umount /etc/hostname; exec /lib/systemd/systemd"]

# Runs discovery and the provisioner. The test mounts the checkout at /opt/slipway.
FROM base AS site
RUN printf '#!/bin/sh\nexec node /opt/slipway/dist/cli/main.js "$@"\n' >/usr/local/bin/slipway \
 && chmod 755 /usr/local/bin/slipway

# A site's machine before the tutorial: it has Node.js and Python, and neither Slipway nor a checkout.
FROM base AS host
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends python3 >/dev/null

# The machine to provision: it has nginx, and neither Node.js nor the libatomic that Node.js needs.
FROM base AS node
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends nginx >/dev/null \
 && apt-get purge -y -qq libatomic1 >/dev/null \
 && rm -rf /usr/local/bin/* /usr/local/lib/node_modules /usr/local/include/node /opt/yarn*

# A running server: it has sshd and an administrator with sudo, and neither the agent nor Node.js.
FROM node AS server
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends openssh-server sudo >/dev/null \
 && useradd --create-home admin && echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin

# A stock cloud image: it also has cloud-init. A socket starts sshd, as on Ubuntu.
# NoCloud is the only data source, so cloud-init contacts no metadata address. The test mounts the seed directory.
FROM server AS cloud
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends cloud-init >/dev/null \
 && rm -f /etc/ssh/ssh_host_* \
 && systemctl disable ssh.service && systemctl enable ssh.socket \
 && printf '%s\n' 'datasource_list: [NoCloud]' 'network: {config: disabled}' 'preserve_hostname: true' \
      'growpart: {mode: "off"}' 'resize_rootfs: false' 'locale: false' >/etc/cloud/cloud.cfg.d/99-container.cfg

# A site and its only node in one machine, with each daemon for which the manual recommends a hook.
FROM site AS daemons
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
      nginx openssh-server haproxy postgresql nftables >/dev/null \
 && systemctl disable haproxy postgresql
