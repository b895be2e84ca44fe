# The profiles of the trial site in docker-compose.yml. Edits apply without a restart, and show in the dashboard's plan.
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
