# What somebody who runs a fleet wants to be told. Each alert says what is the case (summary), what to do
# (description), and where the manual says more (manual). critical: no node is provisioned, or soon none will be.
# warning: some are not. info: have a look on a working day.
#
# Counters are there at zero from the start, so that increase() sees the first event as well.

groups:
  - name: slipway
    rules:
      - alert: SlipwayInstanceDown
        expr: up{job=~"slipway-.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} at {{ $labels.instance }} does not answer"
          description: >-
            See whether the process runs and what its log says last. If it runs, see that its monitor port can be
            reached from Prometheus.
          manual: docs/guides/operate.md#health-checks

      - alert: SlipwayAbsent
        expr: absent(slipway_provisioner_paused) or absent(slipway_discovery_watchers)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No provisioner, or no discovery service, is known to Prometheus
          description: See that both are among the targets of Prometheus, and that they run.
          manual: docs/guides/operate.md#health-checks

      - alert: SlipwayNobodyWatchesDiscovery
        expr: slipway_discovery_watchers == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No provisioner watches the discovery service {{ $labels.instance }} of site {{ $labels.site }}"
          description: >-
            Its nodes are not provisioned. See that the provisioner runs and names this service in its setting
            "discovery"; "slipway status" says why it does not watch.
          manual: docs/guides/deploy.md#several-discovery-services

      - alert: SlipwayNoDiscovery
        expr: slipway_provisioner_discovery_connected == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The provisioner {{ $labels.instance }} of site {{ $labels.site }} watches no discovery service"
          description: >-
            It hears of no node. "slipway status" says why; mostly discovery is down, cannot be reached, or refuses the
            provisioner's certificate.
          manual: docs/guides/operate.md#health-checks

      - alert: SlipwayPausedLong
        expr: slipway_provisioner_paused == 1
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: "The provisioner of site {{ $labels.site }} has been paused for four hours"
          description: >-
            "slipway status" says who paused it, when and why. If that is over, "slipway resume".
          manual: docs/guides/operate.md#pause-provisioning

      - alert: SlipwayQueueOld
        expr: >-
          slipway_provisioner_oldest_queued_seconds > 900
          unless on (site, job, instance) slipway_provisioner_paused == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A host of site {{ $labels.site }} has waited for {{ $value | humanizeDuration }}"
          description: >-
            More nodes come than can be run. See on the dashboard what runs take their time with; raise
            "workers" or "helper_concurrency", or make the helper faster. If runs wait for what signs tokens,
            renew it.
          manual: docs/guides/deploy.md#sizing

      - alert: SlipwayQueueFull
        expr: increase(slipway_provisioner_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The queue of site {{ $labels.site }} is full: sightings of hosts were dropped"
          description: >-
            They come again with the next cycle. If it goes on, raise "queue_limit", and see why the queue does not get
            shorter.
          manual: docs/guides/deploy.md#sizing

      - alert: SlipwayRunsFail
        expr: >-
          sum by (site) (increase(slipway_provisioner_runs_total{outcome=~"FAILED|UPGRADE_FAILED"}[15m]))
          / sum by (site) (increase(slipway_provisioner_runs_total{outcome=~"PROVISIONED|UPGRADED|UPGRADE_FAILED|SHUT_DOWN|DEFERRED|FAILED"}[15m])) > 0.2
          and sum by (site) (increase(slipway_provisioner_runs_total{outcome=~"FAILED|UPGRADE_FAILED"}[15m])) >= 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the runs of site {{ $labels.site }} fail"
          description: >-
            The dashboard shows the reasons, the manual says for each what to do; "slipway events --follow"
            says which nodes.
          manual: docs/reference/outcomes-and-errors.md#failure-reasons

      - alert: SlipwayHostsBackOff
        expr: slipway_provisioner_hosts{state="BACKING_OFF"} > 0
        for: 3h
        labels:
          severity: info
        annotations:
          summary: "Hosts of site {{ $labels.site }} have been backing off for three hours, {{ $value }} of them now"
          description: >-
            They fail again and again, or come back unprovisioned. "slipway hosts --state backing-off" lists them,
            "slipway why ID" says of each what to do.
          manual: docs/guides/troubleshoot.md#a-node-is-stuck

      - alert: SlipwayNodesLoop
        expr: >-
          sum by (site, reason) (increase(slipway_provisioner_runs_total{reason=~"UPGRADE_LOOP|PROVISIONING_ENABLED|RESTARTED_UNCONFIGURED"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Nodes of site {{ $labels.site }} go round in a loop: {{ $labels.reason }}"
          description: >-
            A run leaves them as they were: the helper turns provisioning on again, the node loses its configuration, or
            an upgrade has no effect. The manual says what to do, under the reason; "slipway hosts --state backing-off"
            says which nodes. Those that are provisioned again and again without a failure are told by "slipway events
            --type provision-loop".
          manual: docs/reference/outcomes-and-errors.md#failure-reasons

      - alert: SlipwayConfirmationsMissed
        expr: increase(slipway_provisioner_confirmations_missed_total[30m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Nodes of site {{ $labels.site }} were configured and did not say that they came up"
          description: >-
            "slipway events --type confirmation-missed" says which. Where a node is up, see that it reaches
            discovery; else look at its console.
          manual: docs/guides/troubleshoot.md#a-node-is-stuck

      - alert: SlipwayActivationFails
        expr: increase(slipway_provisioner_activation_failures_total[30m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Nodes of site {{ $labels.site }} could not activate their configuration and rolled it back"
          description: >-
            "slipway events --type activation-failed" lists the nodes, and "slipway why ID" shows the output of the
            hook that failed.
          manual: docs/guides/troubleshoot.md#activation-fails

      - alert: SlipwayHelperFails
        expr: sum by (site, reason) (increase(slipway_provisioner_helper_errors_total[10m])) >= 3
        labels:
          severity: warning
        annotations:
          summary: "The helper of site {{ $labels.site }} gives no usable answer: {{ $labels.reason }}"
          description: >-
            "slipway events --type step-failed" has what it wrote to its standard error. Try it with "slipway helper
            test", which touches no node. If it fails for every node no runs start until it works again: "slipway status"
            says so.
          manual: docs/guides/write-a-helper.md#failures

      - alert: SlipwayCredentialExpires
        expr: >-
          slipway_provisioner_credential_expiry_seconds < 14 * 86400
          or slipway_discovery_credential_expiry_seconds < 14 * 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.job }} at {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Put a new one in the place of the old file; it is taken up without a restart.
          manual: docs/guides/rotate-credentials.md#rotate-credentials

      - alert: SlipwayCredentialExpiresSoon
        expr: >-
          slipway_provisioner_credential_expiry_seconds < 2 * 86400
          or slipway_discovery_credential_expiry_seconds < 2 * 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.job }} at {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            Put a new one in the place of the old file now. Once it has expired connections are refused, or tokens are
            not signed, and no node is provisioned.
          manual: docs/guides/rotate-credentials.md#rotate-credentials

      - alert: SlipwayEventsLost
        expr: increase(slipway_provisioner_events_lost_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Events of site {{ $labels.site }} could not be written to the event log"
          description: >-
            Provisioning goes on, and subscribers are told which events they miss. "slipway status" has the
            error; mostly the disk of "data_dir" is full.
          manual: docs/guides/subscribe-to-events.md#gaps

      - alert: SlipwayReportsRefused
        expr: >-
          sum by (site, reason) (increase(slipway_discovery_reports_refused_total{reason!~"RATE_LIMITED|SOURCE_RATE_LIMITED|OVERLOADED|SEQUENCE_STALE|SEQUENCE_REUSED"}[15m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Discovery of site {{ $labels.site }} refuses reports of nodes: {{ $labels.reason }}"
          description: >-
            Its log names an example once a minute. The manual says for each reason what to do; where nobody knows the
            node, find out who it is.
          manual: docs/reference/outcomes-and-errors.md#refused-reports

      - alert: SlipwayDiscoveryOverloaded
        expr: >-
          sum by (site, reason) (rate(slipway_discovery_reports_refused_total{reason=~"RATE_LIMITED|SOURCE_RATE_LIMITED|OVERLOADED"}[10m])) > 1
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: "Discovery of site {{ $labels.site }} turns nodes away for more than a burst: {{ $labels.reason }}"
          description: >-
            Nodes come again later, so that new ones are noticed late. Raise "max_reports_per_second", or, if the
            reason is OVERLOADED, give discovery a faster machine or a second service.
          manual: docs/reference/outcomes-and-errors.md#refused-reports

      - alert: SlipwayNodeConflict
        expr: increase(slipway_provisioner_sightings_total{type="CONFLICT"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Two machines of site {{ $labels.site }} report under one name"
          description: >-
            "slipway events --type node-conflict" has the name and both addresses. The first keeps the name while it
            answers; give the other one a name of its own, or find out who it is.
          manual: docs/guides/troubleshoot.md#log-lines

      - alert: SlipwaySightingsInvalid
        expr: increase(slipway_provisioner_sightings_total{type="INVALID"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The provisioner of site {{ $labels.site }} does not understand what discovery says"
          description: Its log says of each what is wrong with it. Bring both services to one version.
          manual: docs/reference/metrics-and-alerts.md#metrics

      - alert: SlipwayVersionsDiffer
        expr: count by (site) (count by (site, version) (slipway_build_info{job=~"slipway-.*"})) > 1
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "Services of site {{ $labels.site }} are of different versions"
          description: An upgrade was perhaps not finished; the label "version" of slipway_build_info tells which is which.
          manual: docs/reference/metrics-and-alerts.md#metrics
