# shellcheck shell=sh
# Writes the SSH keys, the token and the settings. In a cloud-config document, cloud-init does that instead.

# sudo can keep its caller's HOME. The extra newline ends a last line that has none.
add_key() (
  umask 077
  # shellcheck disable=SC3067 # dash, Bash and BusyBox have this test.
  [ -O "${HOME:-}" ] || HOME=~root
  grep -qsxF -e "$1" "$HOME/.ssh/authorized_keys" || { mkdir -p "$HOME/.ssh" && printf '\n%s\n' "$1" >>"$HOME/.ssh/authorized_keys"; }
)
authorize() { add_key "$1" || report 'cannot authorize an SSH key'; }

# printf is built into the shell, so the token is in no command line. An existing file would keep its mode.
replace_file() { mkdir -p "$(dirname "$1")" && rm -f "$1" && (umask 077; printf %s "$2" >"$1"); }
write_file() { step "cannot write $1" replace_file "$1" "$2"; }
