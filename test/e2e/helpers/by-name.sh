#!/bin/sh
# Defers nodes whose identity starts with "deferred" for an hour, and configures the others.
case $(cat) in
  *'"identity":"deferred'*) echo '{"defer": true, "msg": "not yet", "retry_after": "1h"}' ;;
  *) echo '{"configuration": {"plugin.choria.server.provision": "false"}}' ;;
esac
