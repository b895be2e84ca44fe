#!/bin/sh
# Fails while the file $1/broken exists. Appends each input to $1/inputs.
cat >>"$1/inputs"
if [ -e "$1/broken" ]; then
  echo 'the inventory database is down' >&2
  exit 1
fi
echo '{"configuration": {"plugin.choria.server.provision": "false"}}'
