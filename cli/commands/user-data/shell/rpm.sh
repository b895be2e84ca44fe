# shellcheck shell=sh
# Implements the package manager's functions of install.sh with dnf and rpm.

# Prints a package as dnf and rpm name it, which is NAME-VERSION for NAME=VERSION.
rpm_name() { case $1 in [!/-]*=*) echo "${1%%=*}-${1#*=}" ;; *) printf '%s\n' "$1" ;; esac; }

# dnf 5 ignores exit_on_lock, and waits without a limit. It waits before it loads anything, so it has begun no transaction while
# the log ends with its notice, which lists the processes that have the lock.
is_dnf_waiting() {
  log_has '^Waiting for a lock' && tail -n 1 "$log" | grep -Eq '^Waiting for a lock|^Use the .--skip-file-locks'
}
# Ends the dnf with this process ID if it waits, so that the step is retried as with dnf 4. The second check runs while dnf is
# stopped, because dnf could otherwise get the lock before it is killed.
end_lock_wait() {
  trap '' HUP TERM
  while command -p sleep 1 && kill -0 "$1"; do
    is_dnf_waiting || continue
    kill -s STOP "$1"
    if is_dnf_waiting; then
      echo 'dnf is locked by another program' >>"$log"
      kill -s KILL "$1"
      return
    fi
    kill -s CONT "$1"
  done
}

# dnf runs in the foreground, so that a signal does not end the script during a transaction. The machine's settings could hide
# or colour the plan.
become_dnf() {
  # shellcheck disable=SC2016 # This prints the ID of the subshell, which dnf takes over.
  pid=$(exec /bin/sh -c 'echo $PPID')
  (exec >/dev/null 2>&1 3>&-; end_lock_wait "$pid") &
  for each; do shift; set -- "$@" "$(rpm_name "$each")"; done
  # shellcheck disable=SC2086 # The flags can be empty.
  exec dnf "$@" --setopt=exit_on_lock=True --setopt=debuglevel=2 --setopt=color=never $dnf_repositories $dnf_signature 2>&3 3>&-
}
# Only dnf gets standard error, because the shell would report there that it has been killed.
run_dnf() { (become_dnf "$@"); } 3>&2 2>/dev/null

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
