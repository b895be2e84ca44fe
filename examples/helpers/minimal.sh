#!/bin/sh
# Gives every node the same configuration. A helper does not have to read its input.

printf '%s\n' '{
  "configuration": {
    "plugin.choria.server.provision": "false",
    "collectives": "mcollective",
    "registerinterval": "300",
    "loglevel": "info"
  }
}'
