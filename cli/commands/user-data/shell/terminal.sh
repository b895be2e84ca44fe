# shellcheck shell=sh
# Ends a shell that reads this script from a terminal, as with "ssh -tt". A terminal echoes its input, and so the token.
# The next MiB is discarded without an echo, so that no other program reads it. The echo returns if that was all the input.

if [ -t 0 ] && [ "${-#*[is]}" != "$-" ]; then
  trap - EXIT
  PATH=$PATH:/usr/bin:/bin
  if saved=$(stty -g) && stty -echo -icanon min 0 time 10; then
    [ "$(head -c 1048576 | wc -c)" = 1048576 ] || stty "$saved"
  fi
  printf '\nslipway: %s\n' 'a terminal would show the token, so nothing was installed. Run ssh without -t, or copy the script to a file and run "sudo sh FILE"' >&2
  exit 1
fi
