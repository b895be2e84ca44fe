# A trial site. For a real one, use "slipway init DIR --compose" (docs/guides/deploy.md).
# Runs discovery, the provisioner, the dashboard and five mock nodes:
#
#   docker compose up --build        (or docker-compose up --build)
#
# The dashboard is at http://127.0.0.1:7450/. To print the token for its sign-in page:
#
#   docker compose exec dashboard cat /etc/slipway/trust/dashboard.token
#
# All gRPC traffic uses TLS. Development certificates, keys and the provisioning token are generated on first start.
# Each node's name is bound to its node key, and the "identities" service prints the bindings.
# To extract the operator's certificate for the slipway command (docs/reference/cli.md):
#
#   docker compose run -T --rm --no-deps --entrypoint sh certs -c 'cd certs && tar c ca.pem operator*' | tar x
#
# To add Prometheus (port 9090) and Grafana (port 3000), with the alerts and dashboard from deploy/:
#
#   docker compose --profile observability up --build
#
# Works with docker-compose 1.29 and with current Compose. Ports are published on 127.0.0.1 only. To change a
# port, set its variable; 0 selects any free port, except for the dashboard, whose URL contains its port.

services:
  # Runs on each start and generates any missing credentials.
  certs:
    build:
      context: .
      target: cli
    image: slipway-cli
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    working_dir: /trust/authority
    entrypoint: [sh, /make-trust.sh]
    volumes:
      - ./deploy/compose/make-trust.sh:/make-trust.sh:ro
      - authority:/trust/authority
      - discovery-trust:/trust/discovery
      - provisioner-trust:/trust/provisioner
      - nodes-trust:/trust/nodes
      - dashboard-trust:/trust/dashboard

  discovery:
    build:
      context: .
      target: discovery
    image: slipway-discovery
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    depends_on: &certs
      certs:
        condition: service_completed_successfully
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
    build:
      context: .
      target: provisioner
    image: slipway-provisioner
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    depends_on: *certs
    environment:
      <<: *settings
      SLIPWAY_TLS_CERT: /etc/slipway/trust/provisioner.pem
      SLIPWAY_TLS_KEY: /etc/slipway/trust/provisioner-key.pem
      SLIPWAY_DISCOVERY: discovery:7412
      # Each node gets a server token signed with this key.
      SLIPWAY_FEATURES_ED25519: "true"
      SLIPWAY_JWT_SIGNING_KEY: /etc/slipway/trust/site.seed
      # The secret from the provisioning token.
      SLIPWAY_TOKEN_FILE: /etc/slipway/trust/provisioning.jwt.secret
      # "optional" also serves older agents, which have no node key.
      SLIPWAY_NODE_KEYS: optional
      SLIPWAY_PROFILES: /etc/slipway/profiles/profiles.yaml
      SLIPWAY_FEATURES_FILES: "true"
      # The CAs that sign the nodes' certificates. "docker compose exec provisioner slipway ca show" prints the root.
      SLIPWAY_CERTIFICATES_CA_CERT: /etc/slipway/trust/node-ca.pem
      SLIPWAY_CERTIFICATES_CA_KEY: /etc/slipway/trust/node-ca-key.pem
      SLIPWAY_CERTIFICATES_SSH_CA_KEY: /etc/slipway/trust/ssh-ca-key.pem
      # Runs for nodes that match no profile.
      SLIPWAY_HELPER: sh /etc/slipway/helpers/org-issuer.sh
      ORG_ISSUER_FILE: /etc/slipway/trust/site.public
    volumes:
      - provisioner-data:/var/lib/slipway
      - provisioner-trust:/etc/slipway/trust:ro
      - ./deploy/compose/profiles:/etc/slipway/profiles:ro
      # Mount your own helper here.
      - ./examples/helpers:/etc/slipway/helpers:ro
    ports:
      - "127.0.0.1:${PROVISIONER_PORT:-7420}:7420"
      - "127.0.0.1:${PROVISIONER_MONITOR_PORT:-7421}:7421"
    stop_grace_period: 30s
    restart: unless-stopped
    ulimits: *limits
    sysctls: *network

  # Has its own operator certificate, so events name "dashboard" as the caller.
  dashboard:
    image: slipway-cli
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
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

  # Five nodes in one container, each on its own port. Their state is stored in the container, so
  # "up --force-recreate nodes" resets them. Their token is rebindable, so their new node keys replace the old ones.
  nodes:
    build:
      context: .
      target: mock-node
    image: slipway-mock-node
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    depends_on: *certs
    volumes:
      - nodes-trust:/etc/slipway/trust:ro
    command:
      - --nodes=5
      - --listen=0.0.0.0:7430
      - --addresses=ports
      - --discovery=discovery:7410
      - --dir=/var/lib/slipway
      - --jwt-file=/etc/slipway/trust/provisioning.jwt
      - --node-key
      - --monitor-port=7440
    ports:
      - "127.0.0.1:${NODES_MONITOR_PORT:-7440}:7440"
    stop_grace_period: 30s
    restart: unless-stopped
    ulimits: *limits

  # Runs on each start, and prints the bindings once the five nodes have enrolled.
  identities:
    image: slipway-cli
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    depends_on: [provisioner, nodes]
    entrypoint: [sh, /show-identities.sh, "5"]
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
      SLIPWAY_TLS_CA: /trust/authority/certs/ca.pem
      SLIPWAY_TLS_CERT: /trust/authority/certs/operator.pem
      SLIPWAY_TLS_KEY: /trust/authority/certs/operator-key.pem
    volumes:
      - ./deploy/compose/show-identities.sh:/show-identities.sh:ro
      - authority:/trust/authority:ro

  prometheus:
    image: prom/prometheus:v3.5.1
    profiles: &observability [observability]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro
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
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/grafana/dashboards:/etc/grafana/dashboards:ro
    ports:
      - "127.0.0.1:${GRAFANA_PORT:-3000}:3000"
    restart: unless-stopped

volumes:
  prometheus-data:
  provisioner-data:
  # The CA key, the operator and viewer certificates, and the originals of the files in the volumes below.
  authority:
  discovery-trust:
  provisioner-trust:
  nodes-trust:
  dashboard-trust:
