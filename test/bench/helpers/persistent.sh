#!/bin/sh
# Persistent-mode version of exec.sh: prints one reply line per request line.
keys='"configuration":{"plugin.choria.server.provision":"false","plugin.choria.broker_urls":"nats://broker1.example.net:4222,nats://broker2.example.net:4222","plugin.security.provider":"choria","collectives":"mcollective,site","registerinterval":"300","registration":"file_content","classesfile":"/opt/site/classes.txt","loglevel":"info"}'
# The identity is the first value of a request.
while IFS='"' read -r _ _ _ identity _; do
  printf '{"identity":"%s",%s}\n' "$identity" "$keys"
done
