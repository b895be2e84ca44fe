# Adds the inventory service to the trial site in Slipway's own docker-compose.yml, which .env names.
# See docs/guides/test-with-compose.md.

services:
  # Issues a viewer's certificate at each start. Any user can read the copy, so the service's image can have any user.
  setup:
    image: slipway-trial:${COMPOSE_PROJECT_NAME:-latest}
    pull_policy: never
    depends_on:
      certs:
        condition: service_completed_successfully
    user: root
    entrypoint:
      - sh
      - -ec
      - |
        slipway operator add inventory --viewer --pem /tmp/tls >/dev/null
        install -m 644 /tmp/tls/ca.pem /out/ca.pem
        install -m 644 /tmp/tls/cert.pem /out/inventory.pem
        install -m 644 /tmp/tls/key.pem /out/inventory-key.pem
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
    volumes_from: [admin]
    volumes:
      - inventory-trust:/out

  # The service under test. Put your own image here.
  inventory:
    image: slipway-trial:${COMPOSE_PROJECT_NAME:-latest}
    pull_policy: never
    init: true
    depends_on:
      setup:
        condition: service_completed_successfully
    entrypoint: [node, /slipway/inventory/main.mjs]
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
      SLIPWAY_TLS_CA: /etc/slipway/trust/ca.pem
      SLIPWAY_TLS_CERT: /etc/slipway/trust/inventory.pem
      SLIPWAY_TLS_KEY: /etc/slipway/trust/inventory-key.pem
      INVENTORY_FILE: /tmp/inventory.json
      INVENTORY_HOST: 0.0.0.0
    volumes:
      - inventory-trust:/etc/slipway/trust:ro
      # Below /slipway, Node.js resolves the package "slipway".
      - ${SERVICE_DIR:-./examples/inventory}:/slipway/inventory:ro,z
    ports:
      - "127.0.0.1:${INVENTORY_PORT:-8080}:8080"

volumes:
  inventory-trust:
