# shellcheck shell=sh
# Ends a shell that reads this script from a terminal, as with "ssh -tt". A terminal echoes its input, and so the token.

# These two options would print the token too.
set +vx
case $- in *[is]*) reads_input=true ;; *) reads_input=false ;; esac
case $0 in /dev/stdin | /*/fd/0) reads_input=true ;; esac
if $reads_input && [ -t 0 ]; then
  trap - EXIT
  PATH=$PATH:/usr/bin:/bin
  saved=$(stty -g) && stty -echo -icanon min 0 time 20 || saved=''
  printf '\nslipway: %s\n' 'a terminal would show the token, so nothing was installed. Run ssh without -t, or copy the script to a file and run "sudo sh FILE"' >&2
  # This discards the input until it pauses for two seconds. Otherwise another program could echo it, and sudo would hang.
  if [ -n "$saved" ]; then cat >/dev/null; stty "$saved"; fi
  exit 1
fi
