# The trial site: a production site from "slipway init", with a dashboard and mock nodes.
# docs/guides/test-with-compose.md lists the variables. For real machines, see docs/guides/deploy.md.
# The scripts are in deploy/compose/trial. This file works with docker-compose 1.29 and with current Compose.

# Each project has its own image, so that a build replaces neither a real site's nor another trial's.
x-container: &container
  image: slipway-trial:${COMPOSE_PROJECT_NAME:-latest}
  pull_policy: never
  init: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-service: &service
  <<: *container
  depends_on:
    certs:
      condition: service_completed_successfully
  restart: unless-stopped
  # Longer than shutdown_grace, so that work in progress can finish.
  stop_grace_period: 30s
  ulimits:
    nofile:
      soft: 16384
      hard: 16384

x-health: &health
  interval: 10s
  # "ready" decides how long a start may take.
  start_period: 24h

# Root manages the site's files, as on a real site's host, and reads profiles of any owner.
x-admin: &admin
  <<: *container
  user: root
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
  security_opt: ["no-new-privileges:true", "label:disable"]
  environment:
    SLIPWAY_PROVISIONER: provisioner:7420
    SLIPWAY_DISCOVERY: discovery:7412
    SLIPWAY_TLS_CA: /etc/slipway/public/ca.pem
    SLIPWAY_TLS_CERT: /etc/slipway/public/operator.pem
    SLIPWAY_TLS_KEY: /etc/slipway/certs/operator-key.pem
    MOCK_NODES: ${MOCK_NODES:-}
    # "ready" and "viewer-access" print the addresses on the host.
    DASHBOARD_PORT: ${DASHBOARD_PORT:-7450}
    PROVISIONER_PORT: ${PROVISIONER_PORT:-7420}
    DISCOVERY_PORT: ${DISCOVERY_PORT:-7412}
  working_dir: /profiles
  volumes:
    - authority:/etc/slipway
    - public:/etc/slipway/public
    - discovery-trust:/etc/slipway/discovery
    - provisioner-trust:/etc/slipway/provisioner
    - dashboard-trust:/trial/dashboard
    - nodes-trust:/trial/nodes
    - failures:/trial/failures
    - type: bind
      source: ${PROFILES_DIR:-./deploy/compose/profiles}
      target: /profiles
      read_only: true

services:
  # Starts first, so that "ready" can report the failure of any other service.
  admin:
    <<: *admin
    build:
      context: .
      target: trial
    entrypoint:
      - sh
      - -c
      - while sleep 1; do [ -e /trial/nodes/provisioning.jwt ] || supervise admin prepare-site || sleep 5; done
    restart: unless-stopped

  certs:
    <<: *admin
    depends_on: [admin]
    entrypoint: [supervise, certs, create-site]

  discovery:
    <<: *service
    entrypoint: [supervise, discovery, slipway, discovery]
    environment:
      SLIPWAY_CONFIG: /etc/slipway/discovery/discovery.yaml
    volumes:
      - public:/etc/slipway/public:ro
      - discovery-trust:/etc/slipway/discovery:ro
      - failures:/trial/failures
    ports:
      - "127.0.0.1:${DISCOVERY_NODES_PORT:-7410}:7410"
      - "127.0.0.1:${DISCOVERY_MONITOR_PORT:-7411}:7411"
      - "127.0.0.1:${DISCOVERY_PORT:-7412}:7412"
    healthcheck: { <<: *health, test: [CMD, node, health.js, "7412"] }

  provisioner:
    <<: *service
    entrypoint: [supervise, provisioner, slipway, provisioner]
    # These are the differences from production.
    environment:
      SLIPWAY_CONFIG: /etc/slipway/provisioner/provisioner.yaml
      # Any branch may be applied.
      SLIPWAY_REQUIRE_NEWER_COMMIT: "false"
      # One process serves all mock nodes, so more concurrent runs would only make its answers time out.
      SLIPWAY_WORKERS: "4"
      # Mock nodes download nothing from the repository.
      SLIPWAY_FEATURES_UPGRADES: "true"
      SLIPWAY_UPGRADES_REPOSITORY: https://packages.example.net/
      # Runs for nodes that match no profile. The default gives each a server token.
      SLIPWAY_HELPER: ${HELPER_COMMAND:-sh /etc/slipway/helpers/org-issuer.sh}
      SLIPWAY_FEATURES_ED25519: "true"
      ORG_ISSUER_FILE: /etc/slipway/public/site.public
    volumes:
      - public:/etc/slipway/public:ro
      - provisioner-trust:/etc/slipway/provisioner:ro
      - provisioner-data:/var/lib/slipway
      - failures:/trial/failures
      - ${HELPER_DIR:-./examples/helpers}:/etc/slipway/helpers:ro,z
    ports:
      - "127.0.0.1:${PROVISIONER_PORT:-7420}:7420"
      - "127.0.0.1:${PROVISIONER_MONITOR_PORT:-7421}:7421"
    healthcheck: { <<: *health, test: [CMD, node, health.js, "7420"] }

  # Has its own operator certificate, so events name "dashboard" as the caller.
  dashboard:
    <<: *service
    entrypoint: [supervise, dashboard, slipway]
    command:
      - ui
      - --listen=0.0.0.0:7450
      - --public-url=http://127.0.0.1:${DASHBOARD_PORT:-7450}/
      - --token-file=/etc/slipway/trust/dashboard.token
      - --allow-actions
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
      SLIPWAY_TLS_CA: /etc/slipway/trust/ca.pem
      SLIPWAY_TLS_CERT: /etc/slipway/trust/cert.pem
      SLIPWAY_TLS_KEY: /etc/slipway/trust/key.pem
    volumes:
      - dashboard-trust:/etc/slipway/trust:ro
      - failures:/trial/failures
    ports:
      - "127.0.0.1:${DASHBOARD_PORT:-7450}:7450"
    healthcheck: { <<: *health, test: [CMD, curl, "--noproxy", "*", --fail, "http://127.0.0.1:7450/"] }

  # The container holds the nodes' state, so "up --force-recreate nodes" resets them. "run nodes FLAGS" starts further nodes.
  nodes:
    <<: *service
    entrypoint: [start-nodes]
    working_dir: /var/lib/slipway
    # Another value replaces the container.
    environment:
      MOCK_NODES: ${MOCK_NODES:-}
      PROFILES_DIR: ${PROFILES_DIR:-}
    volumes:
      - nodes-trust:/trial/nodes
      - failures:/trial/failures
    ports:
      - "127.0.0.1:${NODES_MONITOR_PORT:-7440}:7440"
    healthcheck: { <<: *health, test: [CMD, node, /slipway/mock-node-health.js] }

  # Prints the summary at the end of "up". It then keeps running, because "up --wait" fails if a container exits.
  identities:
    <<: *admin
    depends_on: [discovery, provisioner, nodes, dashboard]
    entrypoint: [sh, -ec, "rm -f /tmp/ready; ready; touch /tmp/ready; exec sleep infinity"]
    healthcheck: { <<: *health, test: [CMD, test, -e, /tmp/ready], interval: 2s }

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
  # The site's directory, with the CA's key. The next three are its subdirectories.
  authority:
  public:
  discovery-trust:
  provisioner-trust:
  dashboard-trust:
  nodes-trust:
  # The last output of each service that has failed.
  failures:
