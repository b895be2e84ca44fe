# shellcheck shell=sh
# Retries a step for $retry_seconds.

# A step returns $fatal if waiting cannot help, and $doubtful if it is unlikely to, which ends the retries after 30 seconds.
# A download is doubtful after a 404, an untrusted certificate, a wrong checksum or a full disk.
# $remedy ends the message of a fatal error that has no $cause.
fatal=98 doubtful=99 remedy=''

# The clock often jumps during the first boot.
now() { cut -d. -f1 /proc/uptime; }
set_deadline() { deadline=$(($(now) + retry_seconds)); }

# retry FAILURE COMMAND...
retry() {
  what=$1; shift
  set_deadline
  delay=1 repeats=0
  until logged "$@"; do
    [ "$status" != $fatal ] || fail "$what${cause:-$remedy}"
    repeats=$((status == doubtful ? repeats + 1 : 0))
    [ $repeats -lt 6 ] || fail "$what$cause; the error looks permanent"
    [ "$(now)" -lt "$deadline" ] || fail "$what$cause; gave up after $retry_period"
    say "$what$cause; retrying in ${delay}s"
    sleep $delay
    delay=$((delay < 8 ? delay * 2 : 15))
  done
}
