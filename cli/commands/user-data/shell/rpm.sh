# shellcheck shell=sh
# Implements the package manager's functions of install.sh with dnf and rpm.

# shellcheck disable=SC2086 # The flags can be empty.
run_dnf() { dnf "$@" --setopt=exit_on_lock=True $dnf_repositories $dnf_signature; }

rpm_has() { rpm -q --quiet "$(echo "$1" | tr '=' -)" || rpm -q --quiet --whatprovides "$1"; }
rpm_has_file() {
  name=$(rpm -qp --qf '%{NAME}' "$1") && installed=$(rpm -q --qf '%{VERSION}' "$name") &&
    [ "$(rpm --eval "%{lua:print(rpm.vercmp('$installed', '$(rpm -qp --qf '%{VERSION}' "$1")'))}")" != -1 ]
}
# The agent's package is unsigned, and its hash has been checked. It rarely needs a repository, and dnf fails if it cannot
# reach one.
rpm_prepare() {
  case $1 in
    /*) dnf_repositories='--disablerepo=*' dnf_signature=--setopt=localpkg_gpgcheck=0 ;;
    *) dnf_repositories='' dnf_signature='' ;;
  esac
}
rpm_refresh() { dnf_repositories=''; run_dnf clean expire-cache; }
rpm_plan() { run_dnf install --assumeno "$@" || log_has '^Transaction Summary'; }
rpm_install() { run_dnf install -y "$@"; }
