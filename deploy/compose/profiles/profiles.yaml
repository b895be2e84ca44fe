# The profiles of the trial site in docker-compose.yml. Edits apply without a restart, and show in the dashboard's plan.
# The other three nodes match no profile, so they go to the helper.

profiles:
  - name: web
    match: { identity: [node-00001.swarm.local, node-00002.swarm.local] }
    certificate: { directory: tls }
    files:
      - path: motd
        content: "{{ identity }} is a web server.\n"
