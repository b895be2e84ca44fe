#!/bin/sh
# A persistent helper that misbehaves differently for each node number. The marker argument appears in the command line
# of every process that must be cleaned up.
marker=$1
while IFS= read -r request; do
  number=$(expr "$request" : '{"identity":"node-0*\([0-9]*\)')
  identity=$(expr "$request" : '{"identity":\("[^"]*"\)')
  reply='{"identity": '$identity', "configuration": {"plugin.choria.server.provision": "false"}}'
  case $number in
    1) sh -c 'sleep 600; : "$0"' "$marker" ;;
    2) sh -c 'sleep 600; : "$0"' "$marker" & echo "$reply" ;;
    3) head -c 104857600 /dev/zero | tr '\0' x >&2; echo "$reply" ;;
    4) exec 0<&-; echo "$reply" ;;
    5) echo ;;
    6) echo '{"identity": '"$identity"', "configuration": {"registerinterval": 300}}' ;;
    7) head -c 52428800 /dev/zero | tr '\0' x ;;
    8) echo 'no licence for this node' >&2; exit 3 ;;
    9) printf '%s\n%s\n' "$reply" "$reply" ;;
    10) printf '%s\n\n' "$reply" ;;
    11) echo "$reply"; exit 0 ;;
    *) echo "$reply" ;;
  esac
done
