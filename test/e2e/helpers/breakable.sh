#!/bin/sh
# Fails while the file $1/broken exists. Appends each input to $1/inputs.
# Waits for up to two minutes while the file $1/held lists the node.
input=$(tee -a "$1/inputs")
polls=0
while [ $((polls += 1)) -le 1200 ] && [ -s "$1/held" ] && printf %s "$input" | grep -qFf "$1/held"; do sleep 0.1; done
if [ -e "$1/broken" ]; then
  echo 'the inventory database is down' >&2
  exit 1
fi
echo '{"configuration": {"plugin.choria.server.provision": "false"}}'
