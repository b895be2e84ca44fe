# The trial site of docker-compose.yml as a cluster: PostgreSQL, two discovery instances, three provisioners and 50 mock
# nodes. See docs/guides/run-a-cluster.md.
#
# PostgreSQL has no published port and no TLS. POSTGRES_PASSWORD (letters and digits) sets its password at the first start.

x-service: &service
  image: slipway-trial:${COMPOSE_PROJECT_NAME:-latest}
  pull_policy: never
  init: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  depends_on: &after-certs
    certs:
      condition: service_completed_successfully
  # Longer than shutdown_grace, so that a provisioner can hand over its partitions.
  stop_grace_period: 30s
  restart: unless-stopped
  ulimits:
    nofile:
      soft: 16384
      hard: 16384

x-discovery: &discovery
  <<: *service
  command: [discovery, --config=/etc/slipway/discovery/discovery.yaml]
  volumes:
    - public:/etc/slipway/public:ro
    - discovery-trust:/etc/slipway/discovery:ro
  networks:
    default:
      # The name resolves to both instances. Each node reports to one, and each provisioner watches both.
      aliases: [discovery]

x-provisioner: &provisioner
  <<: *service
  depends_on:
    <<: *after-certs
    postgres:
      condition: service_healthy
  command: [provisioner, --config=/etc/slipway/provisioner/provisioner.yaml]
  environment:
    # cluster.name and cluster.advertise default to the container's host name.
    SLIPWAY_CLUSTER_URL: postgres://slipway:${POSTGRES_PASSWORD:-development}@postgres/slipway?sslmode=disable
    SLIPWAY_FEATURES_UPGRADES: "true"
    SLIPWAY_UPGRADES_REPOSITORY: https://packages.example.net/
    SLIPWAY_FEATURES_ED25519: "true"
    SLIPWAY_HELPER: sh /etc/slipway/helpers/org-issuer.sh
    ORG_ISSUER_FILE: /etc/slipway/public/site.public
  volumes:
    - public:/etc/slipway/public:ro
    - provisioner-trust:/etc/slipway/provisioner:ro
    # Mount your own helper here.
    - ../../examples/helpers:/etc/slipway/helpers:ro,z
  networks:
    default:
      aliases: [provisioner]

services:
  admin: &admin
    extends: { file: ../../docker-compose.yml, service: admin }

  certs:
    <<: *admin
    entrypoint: [create-site]
    restart: "no"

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
    entrypoint: [start-nodes]
    working_dir: /var/lib/slipway
    environment:
      MOCK_NODES: "50"
    volumes:
      - nodes-trust:/trial/nodes

  # The slipway command with the admin's certificate. It calls any running provisioner.
  slipway:
    <<: *admin
    profiles: [cli]
    entrypoint: [slipway]
    restart: "no"

volumes:
  postgres-data:
  authority:
  public:
  discovery-trust:
  provisioner-trust:
  dashboard-trust:
  nodes-trust:
  failures:
