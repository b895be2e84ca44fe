# shellcheck shell=sh
# Implements the package manager's functions of install.sh with dnf and rpm.

# Prints a package as dnf and rpm name it, which is NAME-VERSION for NAME=VERSION.
rpm_name() { case $1 in [!/-]*=*) echo "${1%%=*}-${1#*=}" ;; *) printf '%s\n' "$1" ;; esac; }

# The machine's settings could hide or colour the plan.
run_dnf() {
  for each; do shift; set -- "$@" "$(rpm_name "$each")"; done
  # shellcheck disable=SC2086 # The flags can be empty.
  dnf "$@" --setopt=exit_on_lock=True --setopt=debuglevel=2 --setopt=color=never $dnf_repositories $dnf_signature
}

rpm_has() { rpm -q --quiet "$(rpm_name "$1")"; }
rpm_has_provider() { rpm -q --quiet --whatprovides "$1"; }
rpm_lacks() { found=$(run_dnf repoquery "$1") && [ -z "$found" ]; }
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
