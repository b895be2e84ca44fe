# Builds the targets discovery, provisioner, mock-node and cli, and trial for docker-compose.yml. They share a base, so
# each has the slipway command.
#
#   docker build --target provisioner -t slipway-provisioner .
#
# Mount your helper into the provisioner, or build an image FROM slipway-provisioner with the helper and its tools.

FROM node:26-bookworm-slim AS dependencies
WORKDIR /slipway
COPY package.json package-lock.json ./
# --ignore-scripts skips the "prepare" script, which needs the sources. No dependency needs its install script.
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund && npm cache clean --force

FROM dependencies AS build
COPY . .
# Reuses the checkout's dist/ if it was built from exactly these sources.
RUN node packaging/build/is-current.ts || { npm ci --ignore-scripts --no-audit --no-fund && npm run build; }
RUN sh deploy/containers/assemble.sh /image

FROM node:26-bookworm-slim AS runtime
ENV NODE_ENV=production
WORKDIR /slipway
# A new volume mounted here inherits this owner and mode. A container with another user joins the group.
RUN install -d -o node -g node -m 775 /var/lib/slipway
COPY --from=build /image /
USER node
STOPSIGNAL SIGTERM

FROM runtime AS discovery
EXPOSE 7410 7411 7412
HEALTHCHECK --interval=10s --timeout=5s --start-period=15s CMD ["node", "health.js", "7412"]
ENTRYPOINT ["node", "dist/services/discovery/main.js"]

FROM runtime AS provisioner
ENV MALLOC_TRIM_THRESHOLD_=1048576
EXPOSE 7420 7421
VOLUME /var/lib/slipway
HEALTHCHECK --interval=10s --timeout=5s --start-period=15s CMD ["node", "health.js", "7420"]
ENTRYPOINT ["node", "--max-semi-space-size=64", "dist/services/provisioner/main.js"]

FROM runtime AS mock-node
EXPOSE 7430
HEALTHCHECK --interval=10s --timeout=5s --start-period=15s CMD ["node", "/slipway/mock-node-health.js"]
ENTRYPOINT ["node", "dist/services/mock-node/main.js"]

FROM runtime AS cli
USER root
# "slipway profiles diff" reads git revisions, and a pipeline fetches them over HTTPS.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates git && \
    apt-get clean && rm -rf /var/lib/apt/lists/*
USER node
ENTRYPOINT ["slipway"]

FROM dependencies AS client
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
COPY --from=build /slipway/dist dist
RUN npm exec -- node packaging/client/main.ts --out /client

FROM cli AS trial
USER root
RUN apt-get update && apt-get install --yes --no-install-recommends curl jq && \
    apt-get clean && rm -rf /var/lib/apt/lists/*
COPY --from=client /client /trial/client
COPY deploy/compose/trial /usr/local/sbin
# New volumes inherit the owners of their mount points. The profiles can be a checkout of any owner.
RUN install -d -o node -g node /etc/slipway/discovery /etc/slipway/provisioner /trial/dashboard /trial/nodes /trial/failures && \
    chmod 755 /usr/local/sbin/* && git config --system safe.directory '*'
USER node
