#!/bin/sh
# Fails for every node.
cat >/dev/null
echo 'no licence for this node' >&2
exit 3
