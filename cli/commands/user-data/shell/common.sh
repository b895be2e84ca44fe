# shellcheck shell=sh
# Makes the script independent of its caller's environment, and provides the functions that run and report its steps.

set -efu +x
umask 022
# Messages decide whether to retry, so they must be in English. Bash warns if the machine lacks this locale.
{ export LC_ALL=C.UTF-8; } 2>/dev/null
export PATH="${PATH:+$PATH:}/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
unset LANGUAGE GZIP NODE_OPTIONS TAR_OPTIONS
case ${TMPDIR:-} in /*) [ -d "$TMPDIR" ] || unset TMPDIR ;; *) unset TMPDIR ;; esac

# $log holds the output of the last command if it failed, and $cause is added to the failure's message.
log=/dev/null cause=''

has() { command -v "$1" >/dev/null; }
digest() { sha256sum | cut -c1-64; }
# Prints a field of $state, which is the agent's status in JSON.
field() { printf '%s\n' "$state" | grep "^  .$1.: " | cut -d' ' -f4 | tr -d '",'; }
say() { printf 'slipway: %s\n' "$1" >&2 || true; }
report() {
  say "$1"
  [ ! -w /dev/console ] || (tail -n 15 "$log" || true; printf 'slipway: %s\n' "$1") 2>/dev/null >>/dev/console || true
}
fail() { report "$1"; exit 1; }

directory=$(mktemp -d 2>&1) || fail "cannot create a temporary directory: ${directory##*: }"
trap 'rm -rf "$directory"' EXIT
trap 'exit 1' HUP INT TERM
# The script outlives a closed output, as when an SSH connection breaks.
trap : PIPE
log=$directory/log

# A full disk has no room for a command's error, and curl does not name it.
check_disk() {
  error=$(head -c 65536 /dev/zero 2>&1 >"$directory/probe") || cause=": cannot write to $directory: ${error##*: }"
  rm -f "$directory/probe"
  [ -z "$error" ]
}

# Runs a command, and sets $status. With $quiet, its output is shown only if it fails.
logged() {
  cause=''
  : >"$log"
  "$@" </dev/null >>"$log" 2>&1 && status=0 || status=$?
  if [ "$status" != 0 ] || ! $quiet; then cat "$log" >&2 || true; fi
  if [ "$status" = 0 ]; then : >"$log"; else check_disk; return 1; fi
}

# step FAILURE COMMAND...
step() { what=$1; shift; logged "$@" || fail "$what$cause"; }

enable_agent() {
  step 'cannot enable the agent; it needs systemd, and must be in the image or come from --release or --package-url' systemctl enable slipway-agent.service
}
