# Alerting rules. Each has a summary, a description with the next step, and a link to the manual.
# "npm run docs" copies the summaries and the conditions into the manual.
#
#   critical  provisioning has stopped or will stop soon, or a workload may be down
#   warning   some nodes or a part of the site need attention
#   info      investigate during working hours
#
# Counters start at zero, so increase() also sees the first event.

groups:
  - name: slipway
    rules:
      - alert: SlipwayInstanceDown
        expr: up{job=~"slipway-.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} at {{ $labels.instance }} is down"
          description: >-
            Check that the process is running, and read the end of its log. If it is running, check that Prometheus
            can reach its monitor port.
          manual: docs/guides/operate.md#health-checks

      - alert: SlipwayAbsent
        expr: absent(slipway_provisioner_paused) or absent(slipway_discovery_watchers)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus has no metrics from the provisioner or from discovery"
          description: >-
            Check that both services are running and are Prometheus targets.
          manual: docs/guides/operate.md#health-checks

      - alert: SlipwayNobodyWatchesDiscovery
        expr: slipway_discovery_watchers == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No provisioner is watching discovery service {{ $labels.instance }} in site {{ $labels.site }}"
          description: >-
            Its nodes are not being provisioned. Check that the provisioner is running and lists this service in its
            "discovery" setting. "slipway status" shows the connection error.
          manual: docs/guides/deploy.md#several-discovery-services

      - alert: SlipwayNoDiscovery
        expr: slipway_provisioner_discovery_connected == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Provisioner {{ $labels.instance }} in site {{ $labels.site }} is not connected to discovery"
          description: >-
            It cannot find new nodes. "slipway status" shows the error. Usually discovery is down, is unreachable or
            rejects the provisioner's certificate.
          manual: docs/guides/operate.md#health-checks

      - alert: SlipwayPartitionsUnowned
        expr: >-
          sum by (site) (slipway_provisioner_cluster_partitions_owned * slipway_provisioner_cluster_lease_valid) < 256
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Provisioners in site {{ $labels.site }} work on only {{ $value }} of 256 partitions"
          description: >-
            The nodes of the other partitions wait. "slipway cluster" shows each member's problem. Usually PostgreSQL is
            down or unreachable. This rule needs every member to be a Prometheus target.
          manual: docs/guides/run-a-cluster.md#failures

      - alert: SlipwayMemberDown
        expr: max by (site) (slipway_provisioner_cluster_members{state="DOWN"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} provisioners in site {{ $labels.site }} have stopped sending heartbeats"
          description: >-
            The other members have taken over. "slipway cluster" names the member. Check that it is running and can
            reach PostgreSQL.
          manual: docs/guides/run-a-cluster.md#failures

      - alert: SlipwayMemberSettingsDiffer
        expr: max by (site) (slipway_provisioner_cluster_members_differing) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The provisioners in site {{ $labels.site }} have different settings"
          description: >-
            A node's result depends on which member owns it. "slipway cluster" names the members and the settings.
          manual: docs/guides/run-a-cluster.md#set-it-up

      - alert: SlipwayLeaseLapses
        expr: increase(slipway_provisioner_cluster_lease_lapses_total[15m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "Provisioner {{ $labels.instance }} in site {{ $labels.site }} keeps losing its cluster lease"
          description: >-
            Each lapse cancels runs. Check the latency of PostgreSQL and the provisioner's CPU, or raise "cluster.lease".
          manual: docs/guides/run-a-cluster.md#failures

      - alert: SlipwayMemberUnreachable
        expr: increase(slipway_provisioner_cluster_forwarded_total{result="UNREACHABLE"}[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Provisioner {{ $labels.instance }} in site {{ $labels.site }} cannot call another member"
          description: >-
            Provisioning continues, but API calls about that member's hosts fail. "slipway cluster" shows the error.
            Check "cluster.advertise" and the firewall.
          manual: docs/guides/run-a-cluster.md#one-api

      - alert: SlipwayPausedLong
        expr: slipway_provisioner_paused == 1
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: "The provisioner in site {{ $labels.site }} has been paused for four hours"
          description: >-
            "slipway status" shows who paused it, when and why. Run "slipway resume" if the pause is no longer needed.
          manual: docs/guides/operate.md#pause-provisioning

      - alert: SlipwayQueueOld
        expr: >-
          slipway_provisioner_oldest_queued_seconds > 900
          unless on (site, job, instance) slipway_provisioner_paused == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A host in site {{ $labels.site }} has been queued for {{ $value | humanizeDuration }}"
          description: >-
            Nodes arrive faster than they are provisioned. Find the slow step on the dashboard, then raise "workers"
            or "helper_concurrency", or speed up the helper. If runs are waiting for token signing credentials, renew
            them.
          manual: docs/reference/limits.md#sizing

      - alert: SlipwayQueueFull
        expr: increase(slipway_provisioner_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The queue in site {{ $labels.site }} is full, and sightings were dropped"
          description: >-
            Dropped hosts are sighted again in the next discovery cycle. If this continues, raise "queue_limit" and
            check why the queue is not draining.
          manual: docs/reference/limits.md#sizing

      - alert: SlipwayRunsFail
        expr: >-
          sum by (site) (increase(slipway_provisioner_runs_total{outcome=~"FAILED|UPGRADE_FAILED"}[15m]))
          / sum by (site) (increase(slipway_provisioner_runs_total{outcome=~"PROVISIONED|UPGRADED|UPGRADE_FAILED|SHUT_DOWN|DEFERRED|FAILED"}[15m])) > 0.2
          and sum by (site) (increase(slipway_provisioner_runs_total{outcome=~"FAILED|UPGRADE_FAILED"}[15m])) >= 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of runs in site {{ $labels.site }} are failing"
          description: >-
            The dashboard shows the failure reasons, and the manual has a remedy for each. "slipway events --follow"
            shows the affected nodes.
          manual: docs/reference/findings.md#failure-reasons

      - alert: SlipwayHostsBackOff
        expr: slipway_provisioner_hosts{state="BACKING_OFF"} > 0
        for: 3h
        labels:
          severity: info
        annotations:
          summary: "Site {{ $labels.site }} has had hosts in backoff for three hours (currently {{ $value }})"
          description: >-
            These hosts keep failing or returning unprovisioned. List them with "slipway hosts --state backing-off",
            and run "slipway why ID" for the cause and remedy.
          manual: docs/guides/troubleshoot.md#a-node-is-stuck

      - alert: SlipwayNodesLoop
        expr: >-
          sum by (site, reason) (increase(slipway_provisioner_runs_total{reason=~"UPGRADE_LOOP|PROVISIONING_ENABLED|RESTARTED_UNCONFIGURED"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Nodes in site {{ $labels.site }} are in a provisioning loop: {{ $labels.reason }}"
          description: >-
            Runs have no lasting effect: the helper re-enables provisioning, the node loses its configuration, or an
            upgrade changes nothing. Look up the reason in the manual. "slipway hosts --state backing-off" lists the
            nodes, and "slipway events --type provision-loop" lists those that loop without a failure.
          manual: docs/reference/findings.md#failure-reasons

      - alert: SlipwayConfirmationsMissed
        expr: increase(slipway_provisioner_confirmations_missed_total[30m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Nodes in site {{ $labels.site }} were configured but did not confirm"
          description: >-
            "slipway events --type confirmation-missed" lists the nodes. If a node is up, check that it can reach
            discovery. Otherwise check its console.
          manual: docs/guides/troubleshoot.md#a-node-is-stuck

      - alert: SlipwayRollbackFails
        expr: >-
          increase(slipway_provisioner_rollback_failures_total[30m]) > 0
          or increase(slipway_provisioner_updates_total{result="ROLLBACK_FAILED"}[30m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "Nodes of site {{ $labels.site }} could not roll back, so their workload may be down"
          description: >-
            "slipway fleet --reason ROLLBACK_FAILED" lists the nodes, and "slipway why ID" shows both failures.
            After an update or a renewal, "slipway events --type update-failed" lists them.
          manual: docs/guides/troubleshoot.md#activation-fails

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
          summary: "The helper in site {{ $labels.site }} is failing: {{ $labels.reason }}"
          description: >-
            "slipway events --type step-failed" shows its standard error. Reproduce the failure with "slipway helper
            test", which changes no node. If it fails for every node, the circuit breaker stops new runs until it
            recovers; see "slipway status".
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
          description: >-
            Replace the credential file. It is reloaded without a restart.
          manual: docs/guides/manage-credentials.md#renew-the-sites-credentials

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
            Replace the credential file now. After it expires, connections are refused or tokens cannot be signed, and
            provisioning stops.
          manual: docs/guides/manage-credentials.md#renew-the-sites-credentials

      - alert: SlipwayNodeCredentialsExpiring
        expr: sum by (site) (slipway_provisioner_nodes_expiring) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The credentials of {{ $value }} nodes in site {{ $labels.site }} are close to expiry"
          description: >-
            They have not been renewed after five sixths of their lifetime. "slipway fleet --expires-within DURATION"
            lists the nodes, and "slipway why ID" gives the cause and the next step.
          manual: docs/reference/metrics-and-alerts.md#node-credentials

      - alert: SlipwayNodeCredentialsExpired
        expr: sum by (site) (slipway_provisioner_nodes_expired) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The credentials of {{ $value }} nodes in site {{ $labels.site }} have expired"
          description: >-
            "slipway fleet --expires-within 0s" lists the nodes, and "slipway why ID" gives the next step. Run "slipway
            identity retire NAME" for a machine that no longer exists.
          manual: docs/reference/metrics-and-alerts.md#node-credentials

      - alert: SlipwayNodeCredentialsUnusable
        expr: sum by (site) (slipway_provisioner_nodes_with_unusable_credentials) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} nodes in site {{ $labels.site }} have an unusable credential"
          description: >-
            It is missing, for another key or not yet valid, and no renewal has replaced it. "slipway status" gives the
            cause and the next step.
          manual: docs/reference/metrics-and-alerts.md#node-credentials

      # A single conflict keeps the gauge up for 16 minutes.
      - alert: SlipwayNodeCloned
        expr: sum by (site) (slipway_provisioner_nodes_cloned) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} nodes in site {{ $labels.site }} have a running clone"
          description: >-
            "slipway status" names the nodes, and gives both addresses and the next step.
          manual: docs/reference/findings.md#findings

      # Other rules cover the remaining findings. NAME_CLAIMED has none, because anyone can claim a name.
      - alert: SlipwayNodeFinding
        expr: >-
          sum by (site, code) (slipway_provisioner_nodes_with_finding{
          code=~"UPDATE_UNANSWERED|UPDATE_FAILED|AGENT_FELL_BACK|NODE_REFUSED|SERVICE_NOT_STOPPED|SERVICE_UNVERIFIED|REPLACEMENT_PENDING"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} nodes in site {{ $labels.site }} have the finding {{ $labels.code }}"
          description: >-
            "slipway status" names the nodes, and gives the cause and the next step.
          manual: docs/reference/findings.md#findings

      - alert: SlipwayNodesOutdated
        expr: sum by (site) (slipway_provisioner_nodes_not_current{reason="OUTDATED"}) > 0
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} nodes in site {{ $labels.site }} are outdated"
          description: >-
            "slipway plan" shows the changes and the next step.
          manual: docs/reference/findings.md#findings

      - alert: SlipwayNodesLostProfile
        expr: sum by (site) (slipway_provisioner_nodes_not_current{reason="PROFILE_LOST"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} nodes in site {{ $labels.site }} have lost their profile"
          description: >-
            "slipway plan" lists the nodes. Check the match rules of the profiles, and the data file.
          manual: docs/reference/findings.md#findings

      - alert: SlipwayNodesUnknown
        expr: sum by (site) (slipway_provisioner_nodes_not_current{reason="CONDITION_UNKNOWN"}) > 0
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: "The condition of {{ $value }} nodes in site {{ $labels.site }} is unknown"
          description: >-
            "slipway plan" lists the nodes with the reasons.
          manual: docs/reference/findings.md#findings

      - alert: SlipwaySiteProblem
        expr: max by (site, kind) (slipway_provisioner_problems) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Site {{ $labels.site }} has the problem {{ $labels.kind }}"
          description: >-
            "slipway status" describes the problem and its remedy.
          manual: docs/guides/operate.md#problems

      - alert: SlipwayRolloutStopped
        expr: max by (site) (slipway_provisioner_rollouts_stopped) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A rollout in site {{ $labels.site }} has stopped with work left to do"
          description: >-
            "slipway status" gives its ID and the cause. Resume it, start a new one, or revert the change.
          manual: docs/guides/troubleshoot.md#rollouts-that-need-attention

      - alert: SlipwayFailedProfileServed
        expr: max by (site) (slipway_provisioner_rollouts_with_failed_profile) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "New machines in site {{ $labels.site }} still receive a profile whose update failed"
          description: >-
            "slipway status" names the rollout. Revert or fix the profile, or repair the failed nodes and update them.
          manual: docs/guides/troubleshoot.md#rollouts-that-need-attention

      - alert: SlipwayRenewalsFail
        expr: sum by (site) (increase(slipway_provisioner_updates_total{kind="RENEWAL",result="FAILED"}[1h])) >= 3
        labels:
          severity: warning
        annotations:
          summary: "Renewals of nodes' credentials in site {{ $labels.site }} are failing"
          description: >-
            "slipway status" names the nodes, and gives the cause and the remedy.
          manual: docs/reference/metrics-and-alerts.md#node-credentials

      - alert: SlipwayDatabaseUnavailable
        expr: slipway_provisioner_database_unavailable == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The provisioner at {{ $labels.instance }} cannot use the cluster's database"
          description: >-
            It starts no runs and buffers its events until the database is back. Its /readyz endpoint gives the error.
          manual: docs/guides/run-a-cluster.md#outages

      - alert: SlipwayDatabaseUnstable
        expr: increase(slipway_provisioner_database_outages_total[30m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "The provisioner at {{ $labels.instance }} keeps losing the cluster's database"
          description: >-
            Search its log for database_unavailable, and check the database's load, disk and network.
          manual: docs/guides/run-a-cluster.md#outages

      - alert: SlipwayEventsLost
        expr: increase(slipway_provisioner_events_lost_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Events in site {{ $labels.site }} could not be written to the event log"
          description: >-
            Provisioning continues, and subscribers receive a gap message. "slipway status" shows the error. Usually
            the disk that holds "data_dir" is full.
          manual: docs/guides/integrate.md#gaps

      - alert: SlipwayEnrolmentClosed
        expr: max by (site) (slipway_provisioner_enrolment_closed) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No new node can enrol in site {{ $labels.site }}"
          description: >-
            The store is new, restored or failed over, and may have lost bindings and spent uses. Follow the advice of
            "slipway status": open a new site's store with "slipway identity open", but restore a lost one first.
          manual: docs/reference/metrics-and-alerts.md#lost-bindings

      - alert: SlipwayNodeKeysUnknown
        expr: sum by (site) (increase(slipway_provisioner_unknown_node_keys_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Enrolled nodes in site {{ $labels.site }} report keys that the store does not know"
          description: >-
            Unless the names were forgotten, the store has lost bindings, and any holder of a token can take the names.
            "slipway identity pending" lists the machines. Restore the store, or verify and approve them.
          manual: docs/reference/metrics-and-alerts.md#lost-bindings

      # A restarted discovery service refuses such nodes until the provisioner has sent it the bindings.
      - alert: SlipwayNodeKeysRefused
        expr: sum by (site) (increase(slipway_discovery_reports_refused_total{reason="KEY_UNKNOWN"}[3m])) > 0
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Discovery in site {{ $labels.site }} keeps refusing enrolled nodes whose keys it does not know"
          description: >-
            The nodes have no valid token, and no provisioner has sent their bindings. If a provisioner is connected, the
            names were forgotten or the store has lost them. "slipway identity pending" lists the machines.
          manual: docs/reference/metrics-and-alerts.md#lost-bindings

      - alert: SlipwayReportsRefused
        expr: >-
          sum by (site, reason) (increase(slipway_discovery_reports_refused_total{reason!~"RATE_LIMITED|SOURCE_RATE_LIMITED|OVERLOADED|SEQUENCE_STALE|SEQUENCE_REUSED|KEY_UNKNOWN"}[15m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Discovery in site {{ $labels.site }} is refusing node reports: {{ $labels.reason }}"
          description: >-
            Discovery logs a summary with source addresses once a minute (event "reports_refused"). The manual has a
            remedy for each reason. Investigate any source that you do not recognise.
          manual: docs/reference/findings.md#refused-reports

      - alert: SlipwayDiscoveryOverloaded
        expr: >-
          sum by (site, reason) (rate(slipway_discovery_reports_refused_total{reason=~"RATE_LIMITED|SOURCE_RATE_LIMITED|OVERLOADED"}[10m])) > 1
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: "Discovery in site {{ $labels.site }} has been shedding load for 20 minutes: {{ $labels.reason }}"
          description: >-
            Nodes retry later, so new nodes are discovered late. Raise "max_reports_per_second" for RATE_LIMITED, or
            "max_reports_per_source" for SOURCE_RATE_LIMITED. For OVERLOADED, use a faster machine or add a discovery
            service.
          manual: docs/reference/findings.md#refused-reports

      - alert: SlipwayWebhookBehind
        expr: >-
          max by (site, webhook) (slipway_provisioner_webhook_lag_seconds) > 600
          or max by (site, webhook) (slipway_provisioner_webhook_delivering) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Webhook {{ $labels.webhook }} in site {{ $labels.site }} is not delivering its events in time"
          description: >-
            "slipway webhooks" shows the last error. Repair the receiver, raise "batch" if it is only slow, or use
            "slipway webhooks skip" if it rejects one event. Events wait until retention removes them.
          manual: docs/guides/integrate.md#webhook-failures

      - alert: SlipwayWebhookGap
        expr: increase(slipway_provisioner_webhook_events_total{result="GAP"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Webhook {{ $labels.webhook }} in site {{ $labels.site }} missed events"
          description: >-
            The receiver got a gap event with the range and the reason. Reconcile it with "slipway fleet --json".
          manual: docs/guides/integrate.md#write-a-receiver

      - alert: SlipwayNodeConflict
        expr: increase(slipway_provisioner_sightings_total{type="CONFLICT"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Two machines in site {{ $labels.site }} are reporting the same identity"
          description: >-
            "slipway events --type node-conflict" shows the identity and both addresses. The first machine keeps the
            identity while it responds to probes. Rename the second one, or investigate it if you do not recognise it.
          manual: docs/guides/troubleshoot.md#log-lines

      - alert: SlipwaySightingsInvalid
        expr: increase(slipway_provisioner_sightings_total{type="INVALID"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The provisioner in site {{ $labels.site }} is receiving invalid events from discovery"
          description: >-
            The provisioner logs the problem with each event. Run the same version of both services.
          manual: docs/reference/metrics-and-alerts.md#metrics

      - alert: SlipwayVersionsDiffer
        expr: count by (site) (count by (site, version) (slipway_build_info{job=~"slipway-.*"})) > 1
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "Services in site {{ $labels.site }} are running different versions"
          description: >-
            An upgrade may be incomplete. The "version" label of slipway_build_info shows the version of each
            instance.
          manual: docs/reference/metrics-and-alerts.md#metrics
