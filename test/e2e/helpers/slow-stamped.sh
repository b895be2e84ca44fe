#!/bin/sh
# Sleeps for SECONDS and then runs stamped.sh.
#
#   slow-stamped.sh SECONDS
sleep "$1"
exec "$(dirname "$0")/stamped.sh"
