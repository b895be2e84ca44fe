# shellcheck shell=sh
# Implements the package manager's functions of install.sh with apt-get and dpkg.

export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none
apt_get() { apt-get -qy -o DPkg::Options::=--force-confold "$@"; }

# A name can have an architecture and a version, or be one that another package provides.
deb_has() {
  native=":$(dpkg --print-architecture)"
  dpkg-query -W -f '${db:Status-Abbrev}${binary:Package} ${binary:Package}=${Version} ${Provides}\n' |
    sed -n "s/$native//g; s/^.[iWt] //p" | tr -s ' ,' '\n' | grep -xF -e "$(echo "$1" | sed "s/$native//")" >/dev/null
}
deb_has_file() {
  name=$(dpkg-deb -f "$1" Package) && deb_has "$name" &&
    dpkg --compare-versions "$(dpkg-query -W -f '${Version}' "$name")" ge "$(dpkg-deb -f "$1" Version)"
}
deb_prepare() {
  apt_get check
  if log_has 'dpkg was interrupted'; then dpkg --force-confold --configure -a; fi
}
deb_refresh() { apt_get update; }
deb_plan() { apt_get -s install "$@"; }
deb_install() { apt_get install "$@"; }
