# shellcheck shell=sh
# Implements the package manager's functions of install.sh with apt-get and dpkg.

export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none
apt_get() { apt-get -qy -o DPkg::Options::=--force-confold -o APT::Get::AutomaticRemove=false "$@"; }

# deb_lists FIELDS NAME succeeds if those fields of an installed package have the name. It ignores a suffix for the native architecture.
deb_lists() {
  native="s/:($(dpkg --print-architecture)|all|any|native)(=| |$)/\2/g"
  dpkg-query -W -f "\${db:Status-Abbrev}$1\n" | sed -En "$native; s/^.[iWt] //p" | tr -s ' ,' '\n' |
    grep -xF -e "$(echo "$2" | sed -E "$native")" >/dev/null
}
# shellcheck disable=SC2016 # dpkg-query expands the fields.
deb_has() { deb_lists '${binary:Package} ${binary:Package}=${Version}' "$1"; }
# apt-get also takes a package for another architecture if no native one has the name.
# shellcheck disable=SC2016
deb_has_provider() { deb_lists '${Package} ${Provides}' "$1"; }
deb_lacks() { ! apt-cache show "$1:native" 2>/dev/null | grep '^Filename:' >/dev/null; }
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
  case $1:$(echo "$plan" | grep -c '^Inst ') in
    /*:1) dpkg --force-confold -i "$1" || { log_has 'dependency problems' && apt_get install "$1"; } ;;
    *) apt_get install "$@" ;;
  esac
}

# apt-get has no option to skip these packages, and their scripts can restart a service.
warn_of_unconfigured() {
  unconfigured=$(dpkg-query -W -f '${db:Status-Abbrev}${Package}\n' </dev/null | sed -n 's/^.[UF]. */ /p' | tr -d '\n')
  [ -z "$unconfigured" ] || say "warning: apt-get will also run the scripts of these unconfigured packages:$unconfigured"
}
