# The profiles of the trial site in docker-compose.yml. Publish an edit with "docker compose exec admin slipway apply".
# The other mock nodes match no profile, so they go to the helper.

profiles:
  - name: web
    match: { identity: [node-00001.swarm.local, node-00002.swarm.local] }
    certificate: { directory: tls }
    files:
      - path: motd
        content: "{{ identity }} is a web server.\n"

  # These match the nodes that the recipes in docs/guides/test-with-compose.md start.
  - name: deferred
    match: { identity: "deferred*" }
    defer: no rack is assigned yet
  - name: shutdown
    match: { identity: "shutdown*" }
    shutdown: this machine is decommissioned
  - name: upgrade
    match: { identity: "upgrade*" }
    upgrade: 2.0.0
    files:
      - path: motd
        content: "{{ identity }} runs the current release.\n"
