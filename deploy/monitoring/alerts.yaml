# Alert rules for Prometheus. Which command answers each alert: docs/operations/monitoring.md
# `promtool test rules alerts.test.yaml` tries them.
groups:
  - name: mq-raft-safety
    rules:
      # No broker is connected to the machine, and none of its brokers answers Prometheus.
      - record: mqraft:machine_down
        expr: |
          max by (cluster, machine) (mqraft_raft_peer_connected) == 0
            unless on (cluster, machine) mqraft_machine_info
      # Other rules leave out these peers, so that one machine is one alert.
      - record: mqraft:peer_on_machine_down
        expr: mqraft_raft_peer_connected and on (cluster, machine) mqraft:machine_down
      - record: mqraft:other_missing_peers
        expr: |
          mqraft_raft_peers - mqraft_raft_connected_peers
            - on (instance) count by (instance) (mqraft:peer_on_machine_down{role="voter"})
      - alert: MqRaftMachineDown
        expr: count by (cluster, machine) (mqraft:peer_on_machine_down{role="voter"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Machine {{ $labels.machine }} is down
          description: "Stop no other machine. Bring it back, or run `mq-raft machine replace {{ $labels.machine }} NEW`."
      - alert: MqRaftStandbyMachineDown
        expr: mqraft:machine_down unless on (cluster, machine) mqraft:peer_on_machine_down{role="voter"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Machine {{ $labels.machine }} is down, with its standbys
      # Brokers that are down have no series, so no other rule fires.
      - alert: MqRaftAllDown
        expr: absent(mqraft_build_info)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No broker answers Prometheus
          description: "If `mq-raft status` shows them running, look at the targets of Prometheus: its credentials may be refused."
      - alert: MqRaftGroupDown
        expr: |
          count by (cluster, group) (max_over_time(mqraft_build_info[1d]) and on (instance) up == 0)
            unless count by (cluster, group) (mqraft_build_info)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No node of broker group {{ $labels.group }} answers Prometheus
      - alert: MqRaftNodeNotScraped
        expr: |
          up{job=~".*mq-raft.*"} == 0
            unless on (instance) (max_over_time(mqraft_machine_info[1d]) and on (cluster, machine) mqraft:machine_down)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
      - alert: MqRaftArchiveBehind
        expr: mqraft_archive_lag_seconds > 60 or mqraft_archive_silence_seconds > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The archive of the group of {{ $labels.instance }} is behind
          description: Nothing expires until it has caught up, so the disks fill. Read the log of `mq-raft archive run`.
      - alert: MqRaftNoLeader
        expr: |
          sum by (cluster, group) (
            mqraft_raft_role{role="leader"} * on (instance) group_left (cluster, group) mqraft_build_info
          ) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Broker group {{ $labels.group }} has no leader, so nobody can send or receive
          description: "`mq-raft status` names the nodes that are missing."
      - alert: MqRaftNoNodeToSpare
        expr: |
          mqraft_raft_peers > 0
            and on (instance) mqraft_raft_connected_peers * 2 <= mqraft_raft_peers
            and on (instance) mqraft_raft_role{role="leader"} == 1
            unless on (instance) mqraft:other_missing_peers == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The broker group of {{ $labels.instance }} stops if one more node fails
          description: "`mq-raft check` says which node to bring back or to replace."
      - alert: MqRaftNodeMissing
        expr: |
          (mqraft_raft_peers - mqraft_raft_connected_peers) > 0
            and on (instance) mqraft_raft_role{role="leader"} == 1
            unless on (instance) mqraft:other_missing_peers == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} node(s) do not answer the leader {{ $labels.instance }}"
      - alert: MqRaftReplicaBehind
        expr: mqraft_raft_peer_lag_bytes > 256 * 1024 * 1024 unless on (instance, peer) mqraft:peer_on_machine_down
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} lacks {{ $value | humanize1024 }}B of the log
      - alert: MqRaftReplicaDiverged
        expr: mqraft_state_diverged == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not what its group says that it should be"
      - alert: MqRaftDamagedLog
        expr: mqraft_scrub_findings_total > 0 or mqraft_log_repairs_total > 0 or mqraft_log_damaged_blocks > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} found {{ $value }} damaged place(s) in its log"

  - name: mq-raft-disk
    rules:
      # One alert for each disk. Brokers before 0.6.0 do not name theirs, and get one each.
      - alert: MqRaftDiskFull
        expr: |
          count by (cluster, machine, device) (mqraft_machine_info and on (instance) mqraft_disk_room{level="full"} == 1)
            or (mqraft_disk_room{level="full"} == 1 unless on (instance) mqraft_machine_info)
        labels: { severity: critical }
        annotations:
          summary: A disk of {{ or $labels.machine $labels.instance }} is full, so its leaders refuse messages
      - record: mqraft:disk_fills_up
        expr: predict_linear(mqraft_disk_free_bytes[6h], 86400) < mqraft_disk_reserve_bytes
      - alert: MqRaftDiskFillsUp
        expr: |
          count by (cluster, machine, device) (mqraft_machine_info and on (instance) mqraft:disk_fills_up)
            or (mqraft:disk_fills_up unless on (instance) mqraft_machine_info)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ or $labels.machine $labels.instance }} is full within a day if this goes on
      - alert: MqRaftDiskStuck
        expr: mqraft_oldest_pending_write_seconds > 5
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: A write on {{ $labels.instance }} has waited for {{ $value | humanizeDuration }}
      - alert: MqRaftDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(mqraft_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: One sync in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}

  - name: mq-raft-messages
    rules:
      - alert: MqRaftConsumerBehind
        expr: rocketmq_consumer_lag_latency > 15 * 60 * 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.consumer_group }} has not consumed a message of {{ $labels.topic }} for over 15 minutes
          description: "`mq-raft group describe {{ $labels.consumer_group }}` shows its members and what they hold."
      - alert: MqRaftMessagesExpire
        expr: mqraft_expiring_messages > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Group {{ $labels.consumer_group }} has {{ $value }} unconsumed message(s) in {{ $labels.topic }} that expire within a day
          description: "`mq-raft check` says when. `mq-raft topic set {{ $labels.topic }} --keep-unconsumed` keeps them."
      - alert: MqRaftLargeBacklog
        expr: mqraft_large_backlog_messages > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The backlog of group {{ $labels.consumer_group }} in {{ $labels.topic }} will keep the log from shrinking
          description: "Run its consumers, or end its subscription with `mq-raft group unsubscribe`. A full disk refuses sends."
      - alert: MqRaftBacklogFillsDisk
        expr: |
          mqraft_held_log_bytes > 0
            and on (instance) predict_linear(mqraft_disk_free_bytes[6h], 3 * 86400) < mqraft_disk_reserve_bytes
        for: 30m
        labels: { severity: critical }
        annotations:
          summary: The backlog of group {{ $labels.consumer_group }} in {{ $labels.topic }} fills the disk of {{ $labels.instance }} within three days
          description: "`mq-raft check` names the way out. A full disk refuses sends to all topics."
      - alert: MqRaftLogHeld
        expr: mqraft_held_log_bytes > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Unconsumed messages in {{ $labels.topic }} hold {{ $value | humanize1024 }}B of log beyond the retention time
          description: "`mq-raft check` names the consumer group and the way out. A full disk refuses sends."
      - alert: MqRaftDeadLetters
        expr: increase(mqraft_dead_letters_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Consumers gave up {{ $value | humanize }} message(s) in a quarter of an hour
          description: "`mq-raft dlq list` names the groups, `mq-raft dlq replay` gives the messages to them again."
      - alert: MqRaftParkedTransactions
        expr: mqraft_parked_transactions > 0 and on (instance) mqraft_raft_role{role="leader"} == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} transaction(s) wait for the decision of an operator"
          description: "`mq-raft transaction list` shows them."
      - alert: MqRaftMixedSubscriptions
        expr: increase(mqraft_mixed_subscription_polls_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Members of a consumer group have different filters, so they wait for each other
          description: "`mq-raft check` names the group."
      - alert: MqRaftNearLimit
        expr: mqraft_limit_used / mqraft_limit_max >= 0.8 and on (instance) mqraft_raft_role{role="leader"} == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.setting }} is used"
      - alert: MqRaftDelayedMessagesLate
        expr: mqraft_delayed_lateness_seconds > 10
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Delayed messages come up to {{ $value | humanizeDuration }} late

  - name: mq-raft-restore
    rules:
      - alert: MqRaftTwoHistories
        expr: mqraft_namesrv_refusing + mqraft_namesrv_contested > 0
        labels: { severity: warning }
        annotations:
          summary: Another group has the broker name of {{ $labels.instance }}
      - alert: MqRaftStrandedEntries
        expr: mqraft_stranded_members > 0
        labels: { severity: critical }
        annotations:
          summary: The broker group of {{ $labels.instance }} lacks committed entries that one member has
      - alert: MqRaftMessageGroupHeld
        expr: mqraft_message_groups_held > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Dead letters of {{ $labels.consumer_group }} hold {{ $value }} message group(s) of {{ $labels.topic }}
          description: "`mq-raft group describe {{ $labels.consumer_group }}` names them, and why their messages have died."
      - alert: MqRaftStillPaused
        expr: mqraft_deletion_paused + mqraft_timers_paused > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The broker group of {{ $labels.instance }} is paused since its restore

  - name: mq-raft-sites
    rules:
      - alert: MqRaftSecondSiteMissing
        expr: mqraft_site_second_missing == 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: The broker group of {{ $labels.instance }} refuses writes without its second site
      - alert: MqRaftSiteRuleLifted
        expr: mqraft_site_rule_lifted == 1
        labels: { severity: warning }
        annotations:
          summary: The broker group of {{ $labels.instance }} acknowledges writes that only one site has
      - alert: MqRaftSurvivalUnmet
        expr: mqraft_site_survival_unmet == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The broker group of {{ $labels.instance }} does not survive what it has declared

  - name: mq-raft-standby
    rules:
      - alert: MqRaftStandbyMissing
        expr: mqraft_standby_connected == 0 unless on (instance, peer) mqraft:peer_on_machine_down
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Standby {{ $labels.peer }} in {{ $labels.region }} does not answer the leader
      - alert: MqRaftStandbyBehind
        expr: min by (instance) (mqraft_standby_lag_seconds) > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No standby of {{ $labels.instance }} has the messages of the last {{ $value | humanizeDuration }}
      - alert: MqRaftStandbyRefusesSends
        expr: min by (instance) (mqraft_standby_lag_messages) >= on (instance) mqraft_standby_lag_max_messages
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses sends, because its best standby lacks {{ $value }} messages"

  - name: mq-raft-tls
    rules:
      - alert: MqRaftCertificateEnds
        expr: mqraft_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
