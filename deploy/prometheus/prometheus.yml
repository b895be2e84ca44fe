# Prometheus configuration for docker-compose.yml. For another deployment, replace the targets with your monitor
# ports. Keep the job names, because the alerts and the dashboard depend on them.

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: slipway-discovery
    static_configs:
      - targets: [discovery:7411]

  - job_name: slipway-provisioner
    static_configs:
      - targets: [provisioner:7421]

# To send alerts to Alertmanager:
#
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [alertmanager:9093]
