#!/bin/sh
# Waits until the file named by its argument exists, and then runs stamped.sh.
while [ ! -e "$1" ]; do sleep 0.1; done
exec "$(dirname "$0")/stamped.sh"
