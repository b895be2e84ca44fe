# shellcheck shell=sh
# Implements the package manager's functions of install.sh with apt-get and dpkg.

export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none
apt_get() { apt-get -qy -o DPkg::Options::=--force-confold -o APT::Get::AutomaticRemove=false "$@"; }

# deb_lists FIELDS NAME succeeds if those fields of an installed package have the name. Both lose a native architecture.
deb_lists() {
  native="s/:($(dpkg --print-architecture)|all|any|native)(=| |$)/\2/g"
  dpkg-query -W -f "\${db:Status-Abbrev}$1\n" | sed -En "$native; s/^.[iWt] //p" | tr -s ' ,' '\n' |
    grep -xF -e "$(echo "$2" | sed -E "$native")" >/dev/null
}
# As for apt-get, a provider or a package for another architecture counts only if no native package has the name.
# shellcheck disable=SC2016 # dpkg-query expands the fields.
deb_has() {
  deb_lists '${binary:Package} ${binary:Package}=${Version}' "$1" && return
  deb_lists '${Package} ${Provides}' "$1" && ! apt-cache show "$1:native" 2>/dev/null | grep '^Package:' >/dev/null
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
# apt-get also runs the scripts of every package that is not yet configured, so a file that needs nothing else goes to dpkg.
deb_install() {
  case $1:$(echo "$plan" | grep -c '^Inst ') in /*:1) dpkg --force-confold -i "$1" ;; *) apt_get install "$@" ;; esac
}
