# Alert rules for corosync-exporter. Give each cluster a job of its own, whose name begins with "corosync".
# They assume a scrape every 15 to 30 s. The guide "Monitoring" says what to do about each alert.
groups:
  - name: corosync
    rules:
      - alert: CorosyncNoQuorum
        expr: ha_cluster_corosync_quorate == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no quorum. Run corosync-doctor on that node."
      # This rule and the next allow ten minutes for a planned reboot.
      - alert: CorosyncDown
        expr: corosync_up == 0 or up{job=~"corosync.*"} == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The Corosync daemon or corosync-exporter on {{ $labels.instance }} is not responding."
      - alert: CorosyncNodeMissing
        expr: count by (job, node) (corosync_node_member == 0 and on (job, instance) ha_cluster_corosync_quorate == 1)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node }} is missing from cluster {{ $labels.job }}. Do not stop any other node."
      - alert: CorosyncVoteMissing
        expr: |
          count by (job) (
            ha_cluster_corosync_quorum_votes{type="total_votes"}
              < ignoring (type) ha_cluster_corosync_quorum_votes{type="expected_votes"}
            and on (job, instance) min by (job, instance) (corosync_node_member) == 1)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "All nodes of cluster {{ $labels.job }} are members, but the cluster has fewer votes than expected. Check the quorum device."
      - alert: CorosyncRingBroke
        expr: |
          max by (job) (increase(corosync_tokens_lost_total[10m]) + increase(corosync_consensus_timeouts_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Cluster {{ $labels.job }} had to form a new ring after a token or consensus timeout. See corosync-quorumtool --history."
      - alert: CorosyncNodeQuarantined
        expr: max by (job, node) (corosync_node_quarantined) == 1
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node }} is quarantined: it is kept out of the ring because it is unstable. Run corosync-doctor."
      - alert: CorosyncLinkDown
        expr: |
          count by (job, link) (corosync_link_connected == 0 and on (job, instance, node_id) corosync_node_member == 1)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} is down between members of cluster {{ $labels.job }}. Run corosync-doctor."
      - alert: CorosyncLinkLossy
        expr: max by (job, link) (corosync_link_loss_ratio and corosync_link_connected == 1) > 0.05
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} of cluster {{ $labels.job }} is losing {{ $value | humanizePercentage }} of its pings."
      - alert: CorosyncLinkCongested
        expr: max by (job, link) (corosync_link_queue_delay_seconds and corosync_link_connected == 1) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} of cluster {{ $labels.job }} is congested: queueing delays its packets by {{ $value | humanizeDuration }}."
      - alert: CorosyncReloadFailed
        expr: corosync_config_last_reload_successful == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The daemon on {{ $labels.instance }} has not completed its last configuration reload, and may fail to restart with its corosync.conf."
      # CorosyncLinkCongested needs a second link for comparison. This rule also covers a cluster's only link.
      # Raise its limit if a healthy round trip between your sites comes close to it.
      - alert: CorosyncLinkSlow
        expr: max by (job, link) (corosync_link_round_trip_seconds and corosync_link_connected == 1) > 0.15
        for: 45s
        labels: { severity: warning }
        annotations:
          summary: "Pings on link {{ $labels.link }} of cluster {{ $labels.job }} have a round-trip time of {{ $value | humanizeDuration }}."
      - alert: CorosyncPaused
        expr: corosync_last_pause_age_seconds < 3600
        labels: { severity: warning }
        annotations:
          summary: "The daemon on {{ $labels.instance }} was paused for most of a token timeout, or longer. Look for VM snapshots or an overloaded host."
      # A daemon that is restarted at once may break no ring, so CorosyncRingBroke does not cover this.
      - alert: CorosyncUncleanRestart
        expr: corosync_unclean_restart_age_seconds < 3600
        labels: { severity: warning }
        annotations:
          summary: "The daemon on {{ $labels.instance }} has started again without having been shut down. Run corosync-doctor."
  # The services that were made with defineService. A runbook is a page of the manual.
  - name: corosync-services
    rules:
      # A node without quorum raises CorosyncNoQuorum instead. The delay allows for a restart with a state transfer.
      - alert: CorosyncServiceNotServing
        expr: |
          min without (state) (corosync_service_state{state="serving"}) == 0
            unless on (job, instance) ha_cluster_corosync_quorate == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Service {{ $labels.service_name }} is not serving on {{ $labels.instance }}. Run corosync-service status {{ $labels.service_name }} on that node."
          runbook: docs/programmers/service-operations.md#when-a-service-waits
      - alert: CorosyncServiceLostState
        expr: max by (job, service_name) (corosync_service_loss_reported) == 1
        labels: { severity: critical }
        annotations:
          summary: "Service {{ $labels.service_name }} of cluster {{ $labels.job }} may have lost acknowledged commands. Run corosync-service status {{ $labels.service_name }}, and check the service's data."
          runbook: docs/programmers/service-operations.md#state-loss
      - alert: CorosyncServiceNearSizeLimit
        expr: max by (job, service_name) (corosync_service_size_bytes / corosync_service_size_limit_bytes) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The state of service {{ $labels.service_name }} in cluster {{ $labels.job }} has reached {{ $value | humanizePercentage }} of its size limit. Remove data from the state."
          runbook: docs/programmers/service-reference.md#values-and-size-limits
      - alert: CorosyncServiceConsumerBehind
        expr: max by (job, service_name, consumer) (corosync_service_consumer_backlog_ratio) > 0.5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The backlog of consumer {{ $labels.consumer }} of service {{ $labels.service_name }} in cluster {{ $labels.job }} has reached {{ $value | humanizePercentage }} of the size at which events are dropped. Start its subscriber, or remove the consumer."
          runbook: docs/programmers/service-operations.md#consumers
