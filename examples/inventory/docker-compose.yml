# Adds the inventory service to the trial site in Slipway's own docker-compose.yml, which .env names.
# See docs/guides/test-with-compose.md.

services:
  # Issues a viewer's certificate at each start. Any user can read the copy, so the service's image can have any user.
  setup:
    image: slipway-cli
    pull_policy: never
    depends_on:
      certs:
        condition: service_completed_successfully
    entrypoint:
      - sh
      - -ec
      - |
        cd /trust/authority/certs
        rm -f inventory.pem inventory-key.pem
        slipway certs dev . --viewer inventory >/dev/null
        install -m 644 ca.pem inventory-key.pem inventory.pem /var/lib/slipway
    volumes:
      - authority:/trust/authority
      - inventory-trust:/var/lib/slipway

  # The service under test. Put your own image here.
  inventory:
    image: slipway-cli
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
