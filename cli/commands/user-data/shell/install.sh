# shellcheck shell=sh
# Installs packages with the distribution's package manager.
#
# Only the package database decides whether an installation has worked. For example, apt-get fails if any package on the
# machine cannot be configured, even if it has installed the one that was asked for. Messages only decide whether to retry.
#
# A held lock, a network that is down and a busy mirror are retried. So is an unknown name while any source is unreachable,
# because that source may have it. Any other error is fatal, such as the unmet dependencies of an installed package. If
# --install names an older version than the installed one, dnf downgrades the package, and apt-get refuses.
#
# deb.sh and rpm.sh each provide these functions, with their format as a prefix:
#   has NAME, has_file FILE  succeed if the package is installed; for a file, in that version or a later one
#   has_provider NAME        succeeds if an installed package provides the name
#   lacks NAME               succeeds if no source has a package of that name
#   prepare PACKAGE...       readies the package manager
#   refresh                  updates the package lists
#   plan PACKAGE...          prints what an installation would do, and fails if there is no way to do it
#   install PACKAGE...       carries out $plan

# Sets $manager to deb, rpm or nothing. Many distributions offer the others' package managers, so a program's name does
# not decide. On an unknown distribution, the native database is the one that lists its own program.
find_manager() {
  case $(grep -sE '^ID(_LIKE)?=' /etc/os-release) in
    *debian* | *ubuntu*) manager=deb ;;
    *fedora* | *rhel* | *suse*) manager=rpm ;;
    *) if rpm_has rpm; then manager=rpm; elif deb_has dpkg; then manager=deb; else manager=''; fi >/dev/null 2>&1 ;;
  esac
  case $manager in deb) has apt-get ;; rpm) has dnf ;; esac || manager=''
  [ -n "$manager" ] || [ -z "$packages" ] ||
    fail "cannot install $packages: this machine's packages are managed by neither apt-get nor dnf. Install them yourself, and leave out --install"
}

log_has() { grep -Eq "$1" "$log"; }
is_locked() {
  log_has 'Could not get lock|locked by|transaction lock.*(unavailable|in progress)' && cause=': another program has locked the package manager'
}
# apt-get advises --fix-broken if the installed packages are at fault, which no source can change.
is_source_late() { log_has "$late_source" && ! log_has fix-broken && cause=': a package source is unavailable'; }

has_package() { case $1 in /*) "${manager}_has_file" "$1" ;; *) "${manager}_has" "$1" ;; esac; }

# As in the package managers, a provider counts only if no package has the name. On failure, $wanted is the missing one.
are_installed() {
  for wanted; do
    has_package "$wanted" || { "${manager}_has_provider" "$wanted" && "${manager}_lacks" "$wanted"; } || return
  done
}

# Each stage clears the log, so that only its own messages decide.
try_install() {
  "${manager}_prepare" "$@"
  for wanted; do
    shift
    ! has_package "$wanted" || continue
    # Only current lists can show that no package has the name.
    if "${manager}_has_provider" "$wanted"; then "${manager}_refresh"; fi
    are_installed "$wanted" || set -- "$@" "$wanted"
  done
  if is_locked || is_source_late; then return 1; fi
  [ $# != 0 ] || return 0

  # A machine's package lists are often missing or out of date.
  : >"$log"
  if ! "${manager}_plan" "$@"; then
    ! is_locked || return 1
    : >"$log"
    "${manager}_refresh"
    if ! "${manager}_plan" "$@"; then
      if is_locked || is_source_late; then return 1; else return "$fatal"; fi
    fi
  fi
  plan=$(cat "$log")
  check_plan "$@" || return "$fatal"

  : >"$log"
  if "${manager}_install" "$@"; then
    are_installed "$@" && return
    cause=": the package manager succeeded, but $wanted is not installed. See its output above, and check the name"
    return "$fatal"
  fi
  other_error=$(tail -n 3 "$log")
  ! are_installed "$@" || return 0
  other_error=''
  ! is_locked || return 1
  log_has 'Failed to fetch|(Error downloading|Failed to download) packages' || return "$fatal"
  "${manager}_refresh"
  if is_source_late; then return 1; else return "$doubtful"; fi
}

# install_now WHAT REMEDY PACKAGE...
install_now() {
  say "installing $1"
  failure="cannot install $1" remedy=": the package manager gave the reason above. $2" other_error=''
  shift 2
  retry "$failure" try_install "$@"
  [ -z "$other_error" ] || say "warning: that is installed, but the package manager has also reported:
$other_error"
}

install_packages() {
  missing=''
  for wanted in $packages; do
    if has_package "$wanted" </dev/null; then
      say "$wanted is already installed"
      # "apt-get autoremove" would remove a package that came as a dependency.
      [ "$manager" != deb ] || apt-mark manual "${wanted%%=*}" </dev/null >/dev/null 2>&1 || true
    else
      missing="$missing $wanted"
    fi
  done
  [ -n "$missing" ] || return 0
  [ "$manager" != deb ] || warn_of_unconfigured
  # shellcheck disable=SC2086 # Names have no spaces.
  install_now "${missing# }" 'Correct that or the name in --install, and try again' $missing
}
