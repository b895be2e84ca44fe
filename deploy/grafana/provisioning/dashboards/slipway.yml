# Loads the dashboards from deploy/grafana/dashboards, which docker-compose.yml mounts at the path below.

apiVersion: 1

providers:
  - name: slipway
    folder: Slipway
    type: file
    allowUiUpdates: false
    options:
      path: /etc/grafana/dashboards
