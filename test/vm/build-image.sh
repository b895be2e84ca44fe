#!/bin/sh
# Builds a minimal Debian in DIRECTORY/root and its kernel in DIRECTORY/vmlinuz, from this machine's release and mirror.
set -eu
. /etc/os-release
work=$(mktemp -d "$1.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
cd "$work"

mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $VERSION_CODENAME" | head -n 1)
debootstrap --variant=minbase --include=systemd-sysv,udev,kmod,dbus \
  "$VERSION_CODENAME" root "${mirror:?apt has no Debian mirror; run apt-get update}"
rm -r root/var/cache/apt/archives/*.deb root/usr/share/doc/* root/usr/share/locale/*

# The cloud kernel has NVMe and ext4 built in, so it needs no initrd.
apt-get download "$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/^ *Depends: \(linux-image\)/\1/p')"
dpkg-deb --extract linux-image-*.deb kernel
mv kernel/boot/vmlinuz-* vmlinuz
(cd kernel && find lib/modules -type f \( -name 'virtio*' -o -name '*failover*' -o -name 'modules.*' \) \
  -exec cp --parents -t ../root/usr {} +)
chroot root depmod "$(ls kernel/lib/modules)"
rm -r kernel linux-image-*.deb

printf '[Match]\nName=eth0\n[Network]\nAddress=10.0.2.15/24\nLinkLocalAddressing=no\n' >root/etc/systemd/network/eth0.network
: >root/etc/resolv.conf
chroot root systemctl enable systemd-networkd
# A login prompt would write into the console's lines, and the timers would compete for the emulated processor.
chroot root systemctl mask getty.target serial-getty@.service timers.target

mv -T "$work" "$1"
