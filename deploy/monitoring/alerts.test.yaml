# promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - name: three healthy nodes raise nothing
    interval: 15s
    input_series: &healthy
      - series: mqraft_build_info{instance="n1", cluster="c", group="g", node="n1", version="1"}
        values: "1x80"
      - series: mqraft_build_info{instance="n2", cluster="c", group="g", node="n2", version="1"}
        values: "1x80"
      - series: mqraft_build_info{instance="n3", cluster="c", group="g", node="n3", version="1"}
        values: "1x80"
      - series: mqraft_raft_role{instance="n1", role="leader"}
        values: "1x80"
      - series: mqraft_raft_role{instance="n2", role="leader"}
        values: "0x80"
      - series: mqraft_raft_role{instance="n3", role="leader"}
        values: "0x80"
      - series: mqraft_raft_has_leader{instance="n1"}
        values: "1x80"
      - series: mqraft_raft_peers{instance="n1"}
        values: "2x80"
      - series: mqraft_raft_connected_peers{instance="n1"}
        values: "2x80"
      - series: mqraft_dead_letters_total{instance="n1"}
        values: "7x80"
      - series: rocketmq_consumer_lag_latency{instance="n1", consumer_group="billing", topic="orders"}
        values: "1000x80"
    alert_rule_test:
      - { eval_time: 15m, alertname: MqRaftNoLeader }
      - { eval_time: 15m, alertname: MqRaftNoNodeToSpare }
      - { eval_time: 15m, alertname: MqRaftNodeMissing }
      - { eval_time: 15m, alertname: MqRaftDeadLetters }
      - { eval_time: 15m, alertname: MqRaftConsumerBehind }

  - name: a dead node, and then no leader
    interval: 15s
    input_series:
      - series: mqraft_build_info{instance="n1", cluster="c", group="g", node="n1", version="1"}
        values: "1x80"
      - series: mqraft_raft_role{instance="n1", role="leader"}
        values: "1x40 0x40"
      - series: mqraft_raft_has_leader{instance="n1"}
        values: "1x40 0x40"
      - series: mqraft_raft_peers{instance="n1"}
        values: "2x80"
      - series: mqraft_raft_connected_peers{instance="n1"}
        values: "1x40 0x40"
    alert_rule_test:
      - eval_time: 2m
        alertname: MqRaftNoNodeToSpare
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations:
              summary: The broker group of n1 stops if one more node fails
              description: "`mq-raft check` says which node to bring back or to replace."
      - eval_time: 6m
        alertname: MqRaftNodeMissing
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations: { summary: 1 node(s) do not answer the leader n1 }
      - eval_time: 12m
        alertname: MqRaftNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, cluster: c, group: g }
            exp_annotations:
              summary: Broker group g has no leader, so nobody can send or receive
              description: "`mq-raft status` names the nodes that are missing."

  - name: a backlog is reported days before it fills the disk, and only where it will
    interval: 1m
    input_series:
      - series: mqraft_large_backlog_messages{instance="n1",consumer_group="audit",topic="payments"}
        values: "50000x60"
      - series: mqraft_held_log_bytes{instance="n1",consumer_group="audit",topic="payments"}
        values: "1000x60"
      - series: mqraft_held_log_bytes{instance="n2",consumer_group="audit",topic="payments"}
        values: "1000x60"
      - series: mqraft_disk_free_bytes{instance="n1"}
        values: "4000-1x60"
      - series: mqraft_disk_free_bytes{instance="n2"}
        values: "9000-1x60"
      - series: mqraft_disk_reserve_bytes{instance="n1"}
        values: "100x60"
      - series: mqraft_disk_reserve_bytes{instance="n2"}
        values: "100x60"
    alert_rule_test:
      - eval_time: 20m
        alertname: MqRaftLargeBacklog
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1, consumer_group: audit, topic: payments }
            exp_annotations:
              summary: The backlog of group audit in payments will keep the log from shrinking
              description: "Run its consumers, or end its subscription with `mq-raft group unsubscribe`. A full disk refuses sends."
      - { eval_time: 50m, alertname: MqRaftDiskFillsUp }
      - eval_time: 50m
        alertname: MqRaftBacklogFillsDisk
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1, consumer_group: audit, topic: payments }
            exp_annotations:
              summary: The backlog of group audit in payments fills the disk of n1 within three days
              description: "`mq-raft check` names the way out. A full disk refuses sends to all topics."

  - name: a consumer group that stands still, and dead letters
    interval: 15s
    input_series:
      - series: rocketmq_consumer_lag_latency{instance="n1", consumer_group="billing", topic="orders"}
        values: "0+15000x160"
      - series: mqraft_dead_letters_total{instance="n1"}
        values: "0x20 3x140"
      - series: mqraft_expiring_messages{instance="n1",consumer_group="billing",topic="orders"}
        values: "3120x160"
      - series: mqraft_held_log_bytes{instance="n1",consumer_group="audit",topic="payments"}
        values: "2147483648x160"
    alert_rule_test:
      - { eval_time: 1m, alertname: MqRaftMessagesExpire }
      - eval_time: 5m
        alertname: MqRaftMessagesExpire
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1, consumer_group: billing, topic: orders }
            exp_annotations:
              summary: Group billing has 3120 unconsumed message(s) in orders that expire within a day
              description: "`mq-raft check` says when. `mq-raft topic set orders --keep-unconsumed` keeps them."
      - eval_time: 20m
        alertname: MqRaftLogHeld
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1, consumer_group: audit, topic: payments }
            exp_annotations:
              summary: Unconsumed messages in payments hold 2GiB of log beyond the retention time
              description: "`mq-raft check` names the consumer group and the way out. A full disk refuses sends."
      - { eval_time: 10m, alertname: MqRaftConsumerBehind }
      - eval_time: 25m
        alertname: MqRaftConsumerBehind
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1, consumer_group: billing, topic: orders }
            exp_annotations:
              summary: Group billing has not consumed a message of orders for over 15 minutes
              description: "`mq-raft group describe billing` shows its members and what they hold."
      - eval_time: 10m
        alertname: MqRaftDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: Consumers gave up 3 message(s) in a quarter of an hour
              description: "`mq-raft dlq list` names the groups, `mq-raft dlq replay` gives the messages to them again."

  - name: disks, damage and certificates
    interval: 1m
    input_series:
      - series: mqraft_disk_free_bytes{instance="n1"}
        values: "100000000000-100000000x600"
      - series: mqraft_disk_reserve_bytes{instance="n1"}
        values: "1000000000x600"
      - series: mqraft_scrub_findings_total{instance="n1"}
        values: "0x100 1x500"
      - series: mqraft_tls_certificate_expiry_timestamp_seconds{instance="n1"}
        values: "1000000x600"
      - series: mqraft_namesrv_refusing{instance="n1"}
        values: "1x600"
      - series: mqraft_stranded_members{instance="n1"}
        values: "1x600"
      - series: mqraft_namesrv_contested{instance="n1"}
        values: "0x600"
      - series: mqraft_site_second_missing{instance="n1"}
        values: "1x10 0x590"
      - series: mqraft_site_rule_lifted{instance="n1"}
        values: "0x10 1x590"
      - series: mqraft_site_survival_unmet{instance="n1"}
        values: "1x600"
      - series: mqraft_deletion_paused{instance="n1"}
        values: "1x600"
      - series: mqraft_timers_paused{instance="n1"}
        values: "0x600"
      - series: mqraft_raft_role{instance="n1",role="leader"}
        values: "1x600"
      - series: mqraft_limit_used{instance="n1",setting="topics-max"}
        values: "79x100 80x500"
      - series: mqraft_limit_max{instance="n1",setting="topics-max"}
        values: "100x600"
      - series: mqraft_message_groups_held{instance="n1",consumer_group="billing",topic="orders"}
        values: "2x600"
    alert_rule_test:
      - eval_time: 5m
        alertname: MqRaftMessageGroupHeld
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1, consumer_group: billing, topic: orders }
            exp_annotations:
              summary: Dead letters of billing hold 2 message group(s) of orders
              description: "`mq-raft group describe billing` names them, and why their messages have died."
      - eval_time: 5m
        alertname: MqRaftStrandedEntries
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations: { summary: The broker group of n1 lacks committed entries that one member has }
      - eval_time: 5m
        alertname: MqRaftSecondSiteMissing
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations: { summary: The broker group of n1 refuses writes without its second site }
      - { eval_time: 5m, alertname: MqRaftSiteRuleLifted }
      - eval_time: 2h
        alertname: MqRaftSiteRuleLifted
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: The broker group of n1 acknowledges writes that only one site has
      - eval_time: 2h
        alertname: MqRaftSurvivalUnmet
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations: { summary: The broker group of n1 does not survive what it has declared }
      - { eval_time: 1h, alertname: MqRaftNearLimit }
      - eval_time: 2h
        alertname: MqRaftNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1, setting: topics-max }
            exp_annotations: { summary: 80% of topics-max is used }
      - eval_time: 2h
        alertname: MqRaftTwoHistories
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations: { summary: Another group has the broker name of n1 }
      - eval_time: 2h
        alertname: MqRaftStillPaused
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations: { summary: The broker group of n1 is paused since its restore }
      - eval_time: 7h
        alertname: MqRaftDiskFillsUp
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: The disk of n1 is full within a day if this goes on
      - { eval_time: 1h, alertname: MqRaftDamagedLog }
      - eval_time: 2h
        alertname: MqRaftDamagedLog
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations: { summary: n1 found 1 damaged place(s) in its log }
      - eval_time: 100m
        alertname: MqRaftCertificateEnds
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations: { summary: The TLS certificate of n1 ends in 11d 12h 6m 40s }

  - name: one standby is silent, then both, until the bound is reached
    interval: 15s
    input_series:
      - series: mqraft_standby_connected{instance="n1", peer="s1", region="west"}
        values: "0x80"
      - series: mqraft_standby_lag_seconds{instance="n1", peer="s1", region="west"}
        values: "0+15x80"
      - series: mqraft_standby_lag_messages{instance="n1", peer="s1", region="west"}
        values: "5000x80"
      - series: mqraft_standby_lag_seconds{instance="n1", peer="s2", region="west"}
        values: "0x40 120x40"
      - series: mqraft_standby_lag_messages{instance="n1", peer="s2", region="west"}
        values: "3x40 1000x40"
      - series: mqraft_standby_lag_max_messages{instance="n1"}
        values: "1000x80"
    alert_rule_test:
      - { eval_time: 9m, alertname: MqRaftStandbyBehind }
      - { eval_time: 9m, alertname: MqRaftStandbyRefusesSends }
      - eval_time: 9m
        alertname: MqRaftStandbyMissing
        exp_alerts:
          - exp_labels: { instance: n1, peer: s1, region: west, severity: warning }
            exp_annotations: { summary: Standby s1 in west does not answer the leader }
      - eval_time: 15m
        alertname: MqRaftStandbyBehind
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: No standby of n1 has the messages of the last 2m 0s }
      - eval_time: 15m
        alertname: MqRaftStandbyRefusesSends
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: "n1 refuses sends, because its best standby lacks 1000 messages" }

  - name: the nodes of one broker group stop answering, and then all
    interval: 15s
    input_series:
      - series: mqraft_build_info{instance="a1", job="mq-raft", cluster="c", group="a", node="a1", version="1"}
        values: "1x8 stale"
      - series: up{instance="a1", job="mq-raft"}
        values: "1x8 0x80"
      - series: mqraft_build_info{instance="b1", job="mq-raft", cluster="c", group="b", node="b1", version="1"}
        values: "1x40 stale"
      - series: up{instance="b1", job="mq-raft"}
        values: "1x40 0x48"
    alert_rule_test:
      - { eval_time: 2m, alertname: MqRaftGroupDown }
      - { eval_time: 9m, alertname: MqRaftAllDown }
      - eval_time: 9m
        alertname: MqRaftGroupDown
        exp_alerts:
          - exp_labels: { severity: critical, cluster: c, group: a }
            exp_annotations: { summary: No node of broker group a answers Prometheus }
      - eval_time: 9m
        alertname: MqRaftNodeNotScraped
        exp_alerts:
          - exp_labels: { severity: warning, instance: a1, job: mq-raft }
            exp_annotations: { summary: a1 does not answer Prometheus }
      - eval_time: 12m
        alertname: MqRaftAllDown
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No broker answers Prometheus
              description: "If `mq-raft status` shows them running, look at the targets of Prometheus: its credentials may be refused."

  - name: an archiver falls silent in an idle group
    interval: 15s
    input_series:
      - series: mqraft_archive_lag_seconds{instance="n1"}
        values: "0x20"
      - series: mqraft_archive_silence_seconds{instance="n1"}
        values: "0+15x20"
    alert_rule_test:
      - { eval_time: 1m, alertname: MqRaftArchiveBehind }
      - eval_time: 4m
        alertname: MqRaftArchiveBehind
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations:
              summary: The archive of the group of n1 is behind
              description: Nothing expires until it has caught up, so the disks fill. Read the log of `mq-raft archive run`.

  - name: a dead machine with two brokers is one alert, and so is a full disk
    interval: 1m
    input_series:
      - series: mqraft_machine_info{instance="a1", cluster="c", machine="m1", device="7"}
        values: "1x30"
      - series: mqraft_machine_info{instance="a3", cluster="c", machine="m3", device="7"}
        values: "1 stale"
      - series: up{instance="a3", job="mq-raft"}
        values: "1 0x29"
      - series: mqraft_raft_role{instance="a1", role="leader"}
        values: "1x30"
      - series: mqraft_raft_peers{instance="a1"}
        values: "2x30"
      - series: mqraft_raft_connected_peers{instance="a1"}
        values: "2 1x29"
      - series: mqraft_raft_peer_connected{instance="a1", cluster="c", machine="m2", peer="a2", role="voter"}
        values: "1x30"
      - series: mqraft_raft_peer_connected{instance="a1", cluster="c", machine="m3", peer="a3", role="voter"}
        values: "1 0x29"
      - series: mqraft_raft_peer_connected{instance="a1", cluster="c", machine="m4", peer="a4", role="standby"}
        values: "1x20 0x9"
      - series: mqraft_standby_connected{instance="a1", peer="a4", region="west"}
        values: "1x20 0x9"
      - series: mqraft_raft_peer_lag_bytes{instance="a1", peer="a3"}
        values: "1000000000x30"
      - series: mqraft_disk_room{instance="a1", level="full"}
        values: "0x20 1x9"
      - series: mqraft_machine_info{instance="b1", cluster="c", machine="m1", device="7"}
        values: "1x30"
      - series: mqraft_machine_info{instance="b3", cluster="c", machine="m3", device="7"}
        values: "1 stale"
      - series: up{instance="b3", job="mq-raft"}
        values: "1 0x29"
      - series: mqraft_raft_role{instance="b1", role="leader"}
        values: "1x30"
      - series: mqraft_raft_peers{instance="b1"}
        values: "2x30"
      - series: mqraft_raft_connected_peers{instance="b1"}
        values: "2 1x19 0x9"
      - series: mqraft_raft_peer_connected{instance="b1", cluster="c", machine="m2", peer="b2", role="voter"}
        values: "1x20 0x9"
      - series: mqraft_raft_peer_connected{instance="b1", cluster="c", machine="m3", peer="b3", role="voter"}
        values: "1 0x29"
      - series: mqraft_raft_peer_connected{instance="b1", cluster="c", machine="m4", peer="b4", role="standby"}
        values: "1x20 0x9"
      - series: mqraft_standby_connected{instance="b1", peer="b4", region="west"}
        values: "1x20 0x9"
      - series: mqraft_raft_peer_lag_bytes{instance="b1", peer="b3"}
        values: "1000000000x30"
      - series: mqraft_disk_room{instance="b1", level="full"}
        values: "0x20 1x9"
    alert_rule_test:
      - eval_time: 15m
        alertname: MqRaftMachineDown
        exp_alerts: &machine
          - exp_labels: { severity: critical, cluster: c, machine: m3 }
            exp_annotations:
              summary: Machine m3 is down
              description: "Stop no other machine. Bring it back, or run `mq-raft machine replace m3 NEW`."
      - { eval_time: 15m, alertname: MqRaftNoNodeToSpare }
      - { eval_time: 15m, alertname: MqRaftNodeMissing }
      - { eval_time: 15m, alertname: MqRaftNodeNotScraped }
      - { eval_time: 15m, alertname: MqRaftReplicaBehind }
      # Then a lone broker dies, a standby machine dies, and a disk fills.
      - { eval_time: 29m, alertname: MqRaftMachineDown, exp_alerts: *machine }
      - eval_time: 29m
        alertname: MqRaftNodeMissing
        exp_alerts:
          - exp_labels: { severity: warning, instance: b1 }
            exp_annotations: { summary: 2 node(s) do not answer the leader b1 }
      - { eval_time: 29m, alertname: MqRaftStandbyMissing }
      - eval_time: 29m
        alertname: MqRaftStandbyMachineDown
        exp_alerts:
          - exp_labels: { severity: warning, cluster: c, machine: m4 }
            exp_annotations: { summary: "Machine m4 is down, with its standbys" }
      - eval_time: 29m
        alertname: MqRaftDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, cluster: c, machine: m1, device: "7" }
            exp_annotations: { summary: "A disk of m1 is full, so its leaders refuse messages" }
