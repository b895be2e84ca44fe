# Runs PostgreSQL, two discovery instances, three provisioners and 50 mock nodes:
#
#   docker compose -f deploy/compose/cluster.yml up --build
#   docker compose -f deploy/compose/cluster.yml run --rm slipway cluster
#
# All gRPC traffic uses TLS, with development credentials that are generated on first start. PostgreSQL has no
# published port and no TLS, so its URL has sslmode=disable.
# This is a trial. POSTGRES_PASSWORD (letters and digits) sets the database's password at the first start.
# See docs/guides/run-a-cluster.md.

x-hardened: &hardened
  init: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-service: &service
  <<: *hardened
  depends_on: &after-certs
    certs:
      condition: service_completed_successfully
  # Longer than SLIPWAY_SHUTDOWN_GRACE, so that a provisioner can hand over its partitions.
  stop_grace_period: 30s
  restart: unless-stopped
  ulimits:
    nofile:
      soft: 16384
      hard: 16384

x-settings: &settings
  SLIPWAY_SITE: compose
  SLIPWAY_TLS_CA: /etc/slipway/trust/ca.pem
  SLIPWAY_JWT_VERIFY_CERT: /etc/slipway/trust/site.public
  SLIPWAY_SHUTDOWN_GRACE: 20s

x-discovery: &discovery
  <<: *service
  image: slipway-discovery
  build:
    context: ../..
    target: discovery
  environment:
    <<: *settings
    SLIPWAY_TLS_CERT: /etc/slipway/trust/discovery.pem
    SLIPWAY_TLS_KEY: /etc/slipway/trust/discovery-key.pem
  volumes:
    - discovery-trust:/etc/slipway/trust:ro
  networks:
    default:
      # The name resolves to both instances. Each node reports to one, and each provisioner watches both.
      aliases: [discovery]

x-provisioner: &provisioner
  <<: *service
  image: slipway-provisioner
  build:
    context: ../..
    target: provisioner
  depends_on:
    <<: *after-certs
    postgres:
      condition: service_healthy
  environment:
    <<: *settings
    SLIPWAY_TLS_CERT: /etc/slipway/trust/provisioner.pem
    SLIPWAY_TLS_KEY: /etc/slipway/trust/provisioner-key.pem
    SLIPWAY_DISCOVERY: discovery:7412
    # cluster.name and cluster.advertise default to the container's host name.
    SLIPWAY_CLUSTER_URL: postgres://slipway:${POSTGRES_PASSWORD:-development}@postgres/slipway?sslmode=disable
    # Recreated mock nodes would have new keys, and be refused.
    SLIPWAY_NODE_KEYS: "off"
    SLIPWAY_FEATURES_ED25519: "true"
    SLIPWAY_JWT_SIGNING_KEY: /etc/slipway/trust/site.seed
    SLIPWAY_TOKEN_FILE: /etc/slipway/trust/provisioning.jwt.secret
    SLIPWAY_HELPER: sh /etc/slipway/helpers/org-issuer.sh
    ORG_ISSUER_FILE: /etc/slipway/trust/site.public
  volumes:
    - provisioner-trust:/etc/slipway/trust:ro
    # Mount your own helper here.
    - ../../examples/helpers:/etc/slipway/helpers:ro,z
  networks:
    default:
      aliases: [provisioner]
  sysctls:
    net.ipv4.tcp_syn_retries: 2

services:
  certs:
    <<: *hardened
    image: slipway-cli
    build:
      context: ../..
      target: cli
    working_dir: /trust/authority
    entrypoint: [sh, /make-trust.sh]
    volumes:
      - ./make-trust.sh:/make-trust.sh:ro,z
      - authority:/trust/authority
      - discovery-trust:/trust/discovery
      - provisioner-trust:/trust/provisioner
      - nodes-trust:/trust/nodes

  postgres:
    image: postgres:15-bookworm
    environment:
      POSTGRES_USER: slipway
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-development}
    volumes:
      - postgres-data:/var/lib/postgresql/data
    healthcheck:
      # Over TCP, because the temporary server of the first start listens only on a Unix socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=slipway]
      interval: 2s
      retries: 30
    restart: unless-stopped

  discovery-1: *discovery
  discovery-2: *discovery

  provisioner-1:
    <<: *provisioner
    hostname: provisioner-1
  provisioner-2:
    <<: *provisioner
    hostname: provisioner-2
  provisioner-3:
    <<: *provisioner
    hostname: provisioner-3

  # "up --force-recreate nodes" resets them.
  nodes:
    <<: *service
    image: slipway-mock-node
    build:
      context: ../..
      target: mock-node
    volumes:
      - nodes-trust:/etc/slipway/trust:ro
    command:
      - --nodes=50
      - --listen=0.0.0.0:7430
      - --addresses=ports
      - --discovery=discovery:7410
      - --dir=/var/lib/slipway
      - --no-node-key
      - --jwt-file=/etc/slipway/trust/provisioning.jwt

  # The slipway command with the operator's certificate. It calls any running provisioner.
  slipway:
    <<: *hardened
    image: slipway-cli
    profiles: [cli]
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
      SLIPWAY_TLS_CA: /trust/authority/certs/ca.pem
      SLIPWAY_TLS_CERT: /trust/authority/certs/operator.pem
      SLIPWAY_TLS_KEY: /trust/authority/certs/operator-key.pem
    volumes:
      - authority:/trust/authority:ro

volumes:
  postgres-data:
  authority:
  discovery-trust:
  provisioner-trust:
  nodes-trust:
