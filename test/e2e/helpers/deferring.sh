#!/bin/sh
# Defers the nodes up to the number in the first argument: odd ones for an hour, even ones until their next sighting.
read -r input || true
number=${input#*'"identity":"node-'}
number=$((1${number%%.*} - 100000))
if [ "$number" -gt "$1" ]; then
  echo '{"configuration":{"plugin.choria.server.provision":"false"}}'
elif [ $((number % 2)) -eq 1 ]; then
  echo '{"defer":true,"msg":"not yet","retry_after":"1h"}'
else
  echo '{"defer":true,"msg":"not yet"}'
fi
