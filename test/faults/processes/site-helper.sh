#!/bin/sh
# A helper that a test controls through files in FOLDER. NODE.1 and NODE.2 are scripts to run before the first and second
# reply for a node. NODE.reply holds extra JSON members for the reply. If X509_CA_DIR is set, the x509 example replies.
#
#   site-helper.sh FOLDER EXAMPLES
folder=$1 examples=$2
request=$(cat)
node=$(printf '%s\n' "$request" | sed -n 's/^{"identity":"\([a-z0-9._-]*\)".*/\1/p')

answer() {
  if [ -n "${X509_CA_DIR:-}" ]; then
    printf '%s\n' "$request" | "$examples/x509.sh"
    return
  fi
  # A unique stamp in every part lets tests detect a mix of different replies.
  read -r stamp </proc/sys/kernel/random/uuid
  [ ! -f "$folder/$node.reply" ] || more=$(cat "$folder/$node.reply"),
  echo "{${more:-}\"configuration\": {\"plugin.choria.server.provision\": \"false\", \"stamp\": \"$stamp\"},
    \"issue_certificate\": {\"tls\": {\"directory\": \"tls\"}},
    \"action_policies\": {\"stamp.policy\": \"$stamp\"}, \"opa_policies\": {\"stamp.rego\": \"$stamp\"}}"
}

# Count the calls with mkdir, which is atomic.
for time in 1 2; do
  mkdir "$folder/$node.asked.$time" 2>/dev/null || continue
  [ ! -f "$folder/$node.$time" ] || . "$folder/$node.$time"
  break
done
answer
