# The trial site: discovery, the provisioner, the dashboard and five mock nodes. See docs/guides/test-with-compose.md.
# For a real site, use "slipway init DIR --compose" (docs/guides/deploy.md).
#
#   docker compose up --build                             (or docker-compose up --build)
#   docker compose exec admin slipway fleet               runs a command as an admin
#   docker compose exec -T admin viewer-access | tar x    gives programs on this host a viewer's access
#
# All gRPC traffic uses TLS, with development credentials that are generated on first start. Ports are published on
# 127.0.0.1 only. The guide lists the variables. This file works with docker-compose 1.29 and with current Compose.

x-hardened: &hardened
  init: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-admin: &admin
  <<: *hardened
  # The service certs builds this image.
  image: slipway-cli
  pull_policy: never
  depends_on: &certs
    certs:
      condition: service_completed_successfully
  environment: &admin-environment
    SLIPWAY_PROVISIONER: provisioner:7420
    SLIPWAY_DISCOVERY: discovery:7412
    SLIPWAY_TLS_CA: /trust/authority/certs/ca.pem
    SLIPWAY_TLS_CERT: /trust/authority/certs/admin.pem
    SLIPWAY_TLS_KEY: /trust/authority/certs/admin-key.pem
    # The addresses on the host, which "ready" and "viewer-access" print.
    DASHBOARD_PORT: ${DASHBOARD_PORT:-7450}
    PROVISIONER_PORT: ${PROVISIONER_PORT:-7420}
    DISCOVERY_PORT: ${DISCOVERY_PORT:-7412}
  working_dir: /etc/slipway/profiles
  volumes:
    - authority:/trust/authority:ro
    # The scripts "ready" and "viewer-access", on the PATH.
    - ./deploy/compose/trial:/usr/local/sbin:ro,z
    - ./deploy/compose/profiles:/etc/slipway/profiles:ro,z

services:
  # Runs on each start and generates any missing credentials.
  certs:
    <<: *hardened
    build:
      context: .
      target: cli
    image: slipway-cli
    working_dir: /trust/authority
    # "up" waits for this service, so it fails if the clone is private or MOCK_NODES is invalid.
    entrypoint:
      - sh
      - -ec
      - |
        if [ ! -r /make-trust.sh ]; then
          echo 'The containers cannot read the clone, whose files are private. Run: chmod -R a+rX deploy examples' >&2
          exit 2
        fi
        node-count >/dev/null
        sh /make-trust.sh
    environment:
      MOCK_NODES: ${MOCK_NODES:-5}
    volumes:
      - ./deploy/compose/make-trust.sh:/make-trust.sh:ro,z
      - ./deploy/compose/trial:/usr/local/sbin:ro,z
      - authority:/trust/authority
      - discovery-trust:/trust/discovery
      - provisioner-trust:/trust/provisioner
      - nodes-trust:/trust/nodes
      - dashboard-trust:/trust/dashboard
      - reset-trust:/trust/reset

  discovery:
    <<: *hardened
    build:
      context: .
      target: discovery
    image: slipway-discovery
    depends_on: *certs
    environment:
      <<: &settings
        SLIPWAY_SITE: compose
        SLIPWAY_TLS_CA: /etc/slipway/trust/ca.pem
        # The public key that verifies provisioning tokens.
        SLIPWAY_JWT_VERIFY_CERT: /etc/slipway/trust/site.public
        SLIPWAY_SHUTDOWN_GRACE: 20s
      SLIPWAY_TLS_CERT: /etc/slipway/trust/discovery.pem
      SLIPWAY_TLS_KEY: /etc/slipway/trust/discovery-key.pem
    volumes:
      - discovery-trust:/etc/slipway/trust:ro
    ports:
      - "127.0.0.1:${DISCOVERY_NODES_PORT:-7410}:7410"
      - "127.0.0.1:${DISCOVERY_MONITOR_PORT:-7411}:7411"
      - "127.0.0.1:${DISCOVERY_PORT:-7412}:7412"
    # Longer than SLIPWAY_SHUTDOWN_GRACE, so that work in progress can finish.
    stop_grace_period: 30s
    restart: unless-stopped
    ulimits: &limits
      nofile:
        soft: 16384
        hard: 16384
    # Connecting to a node that drops packets times out after 7 s instead of 2 min.
    sysctls: &network
      net.ipv4.tcp_syn_retries: 2

  provisioner:
    <<: *hardened
    build:
      context: .
      target: provisioner
    image: slipway-provisioner
    depends_on: *certs
    environment:
      <<: *settings
      SLIPWAY_TLS_CERT: /etc/slipway/trust/provisioner.pem
      SLIPWAY_TLS_KEY: /etc/slipway/trust/provisioner-key.pem
      SLIPWAY_DISCOVERY: discovery:7412
      # One process serves all mock nodes, so more concurrent runs would only make its answers time out.
      SLIPWAY_WORKERS: "4"
      # Each node gets a server token signed with this key.
      SLIPWAY_FEATURES_ED25519: "true"
      SLIPWAY_JWT_SIGNING_KEY: /etc/slipway/trust/site.seed
      # The secret from the provisioning token.
      SLIPWAY_TOKEN_FILE: /etc/slipway/trust/provisioning.jwt.secret
      # The store is disposable, so it needs neither "slipway identity open" nor backups.
      SLIPWAY_EMPTY_STORE: open
      SLIPWAY_BACKUP_WITHIN: 0s
      SLIPWAY_PROFILES: /etc/slipway/profiles/profiles.yaml
      SLIPWAY_FEATURES_FILES: "true"
      # The CAs that sign the nodes' certificates. "docker compose exec provisioner slipway ca show" prints the root.
      SLIPWAY_CERTIFICATES_CA_CERT: /etc/slipway/trust/node-ca.pem
      SLIPWAY_CERTIFICATES_CA_KEY: /etc/slipway/trust/node-ca-key.pem
      SLIPWAY_CERTIFICATES_SSH_CA_KEY: /etc/slipway/trust/ssh-ca-key.pem
      # Mock nodes download nothing from the repository.
      SLIPWAY_FEATURES_UPGRADES: "true"
      SLIPWAY_UPGRADES_REPOSITORY: https://packages.example.net/
      # Runs for nodes that match no profile.
      SLIPWAY_HELPER: ${HELPER_COMMAND:-sh /etc/slipway/helpers/org-issuer.sh}
      ORG_ISSUER_FILE: /etc/slipway/trust/site.public
    volumes:
      - provisioner-data:/var/lib/slipway
      - provisioner-trust:/etc/slipway/trust:ro
      - ./deploy/compose/profiles:/etc/slipway/profiles:ro,z
      - ${HELPER_DIR:-./examples/helpers}:/etc/slipway/helpers:ro,z
    ports:
      - "127.0.0.1:${PROVISIONER_PORT:-7420}:7420"
      - "127.0.0.1:${PROVISIONER_MONITOR_PORT:-7421}:7421"
    stop_grace_period: 30s
    restart: unless-stopped
    ulimits: *limits
    sysctls: *network

  # Has its own operator certificate, so events name "dashboard" as the caller.
  dashboard:
    <<: *hardened
    image: slipway-cli
    pull_policy: never
    depends_on: *certs
    command:
      - ui
      - --listen=0.0.0.0:7450
      - --public-url=http://127.0.0.1:${DASHBOARD_PORT:-7450}/
      - --token-file=/etc/slipway/trust/dashboard.token
      - --allow-actions
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
      SLIPWAY_TLS_CA: /etc/slipway/trust/ca.pem
      SLIPWAY_TLS_CERT: /etc/slipway/trust/dashboard.pem
      SLIPWAY_TLS_KEY: /etc/slipway/trust/dashboard-key.pem
    volumes:
      - dashboard-trust:/etc/slipway/trust:ro
    ports:
      - "127.0.0.1:${DASHBOARD_PORT:-7450}:7450"
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:7450/').then(({ ok }) => process.exit(ok ? 0 : 1))"]
      interval: 10s
      timeout: 5s
      start_period: 15s
    restart: unless-stopped

  # MOCK_NODES nodes in one container, which also holds their state, so "up --force-recreate nodes" resets them.
  # "run nodes FLAGS" starts further nodes.
  nodes:
    <<: *hardened
    build:
      context: .
      target: mock-node
    image: slipway-mock-node
    depends_on: *certs
    entrypoint: [start-nodes]
    working_dir: /var/lib/slipway
    environment:
      MOCK_NODES: ${MOCK_NODES:-5}
    volumes:
      - ./deploy/compose/trial:/usr/local/sbin:ro,z
      - nodes-trust:/etc/slipway/trust:ro
      # An operator's certificate, with which start-nodes makes the site forget the earlier nodes.
      - reset-trust:/etc/slipway/reset:ro
    ports:
      - "127.0.0.1:${NODES_MONITOR_PORT:-7440}:7440"
    stop_grace_period: 30s
    restart: unless-stopped
    ulimits: *limits

  # Waits for "docker compose exec admin slipway COMMAND".
  admin:
    <<: *admin
    entrypoint: [sleep, infinity]
    restart: unless-stopped

  # Prints the summary at the end of "up", and is healthy once all nodes are confirmed. It then keeps running,
  # because "up --wait" fails if a container exits.
  identities:
    <<: *admin
    depends_on: [provisioner, nodes, dashboard, admin]
    entrypoint: [sh, -ec, "rm -f /tmp/ready; ready; touch /tmp/ready; exec sleep infinity"]
    environment:
      <<: *admin-environment
      # A plain "up" with another number then prints a new summary.
      MOCK_NODES: ${MOCK_NODES:-5}
    healthcheck:
      test: [CMD, test, -e, /tmp/ready]
      interval: 2s
      retries: 300

  prometheus:
    image: prom/prometheus:v3.5.1
    profiles: &observability [observability]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro,z
      - prometheus-data:/prometheus
    ports:
      - "127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"
    restart: unless-stopped

  # Allows anonymous, read-only access.
  grafana:
    image: grafana/grafana:12.1.1
    profiles: *observability
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/slipway.json
      # Disables outbound requests, except to Prometheus.
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro,z
      - ./deploy/grafana/dashboards:/etc/grafana/dashboards:ro,z
    ports:
      - "127.0.0.1:${GRAFANA_PORT:-3000}:3000"
    restart: unless-stopped

volumes:
  prometheus-data:
  provisioner-data:
  # The CA key, the clients' certificates, and the originals of the files in the volumes below.
  authority:
  discovery-trust:
  provisioner-trust:
  nodes-trust:
  dashboard-trust:
  reset-trust:
