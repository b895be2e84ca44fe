# A Slipway site with three mock nodes, for testing the inventory service. Its containers share one volume and so all
# keys, which suits only tests. See docs/guides/integrate.md#test-with-compose.

x-slipway: &slipway
  image: slipway-cli
  init: true
  working_dir: /var/lib/slipway
  volumes:
    - site:/var/lib/slipway
  depends_on:
    setup:
      condition: service_completed_successfully

services:
  # Creates the site, its profiles and the inventory's certificate at the first start.
  setup:
    image: slipway-cli
    build:
      context: ${SLIPWAY_SOURCE:-../..}
      target: cli
    working_dir: /var/lib/slipway
    # The directory holds the context that "slipway init" saves.
    environment: &operator
      XDG_CONFIG_HOME: /var/lib/slipway/config
    volumes:
      - site:/var/lib/slipway
      - ./profiles.yaml:/profiles.yaml:ro
    entrypoint:
      - sh
      - -ec
      - |
        test -d site || slipway init site --host provisioner
        test -d inventory || slipway operator add inventory --viewer --site site --pem inventory
        cat /profiles.yaml > site/profiles.yaml
        touch faults

  discovery:
    <<: *slipway
    command: discovery --config site/discovery.yaml

  # "docker compose exec provisioner slipway ..." runs a command as the site's operator.
  provisioner:
    <<: *slipway
    command: provisioner --config site/provisioner.yaml
    environment:
      <<: *operator
      SLIPWAY_DISCOVERY: discovery:7412

  # Simulates web-00001.example.net to web-00003.example.net.
  nodes:
    <<: *slipway
    entrypoint:
      - slipway
      - mock-node
      - --discovery=discovery:7410
      - --jwt-file=site/provisioning.jwt
      - --node-key
      - --managed
      - --call-home-keep-open
      - --dir=nodes
      - --fault-file=faults
    command: --nodes=3 --identity=web.example.net

  # The service under test. Put your own image here.
  inventory:
    <<: *slipway
    entrypoint: [node, /slipway/inventory/main.mjs]
    environment:
      SLIPWAY_PROVISIONER: provisioner:7420
      SLIPWAY_TLS_CA: /var/lib/slipway/inventory/ca.pem
      SLIPWAY_TLS_CERT: /var/lib/slipway/inventory/cert.pem
      SLIPWAY_TLS_KEY: /var/lib/slipway/inventory/key.pem
      INVENTORY_HOST: 0.0.0.0
    volumes:
      - site:/var/lib/slipway
      # Below /slipway, Node.js resolves the package "slipway".
      - .:/slipway/inventory:ro
    ports:
      - "127.0.0.1:${INVENTORY_PORT:-8080}:8080"

volumes:
  site:
