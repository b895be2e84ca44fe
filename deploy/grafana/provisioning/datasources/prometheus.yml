# The Prometheus data source for docker-compose.yml.

apiVersion: 1

datasources:
  - name: Prometheus
    uid: prometheus
    type: prometheus
    access: proxy
    url: http://prometheus:9090
    isDefault: true
    jsonData:
      # Must match scrape_interval in prometheus.yml. Grafana derives query intervals from it.
      timeInterval: 15s
