# `promtool test rules alerts_test.yml`: a quiet cluster fires nothing, and each trouble its alert.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: three acceptors, all well
    interval: 15s
    input_series:
      - {series: 'wirepaxos_up{cluster="a",group="1",socket="s"}', values: 1x60}
      - {series: 'wirepaxos_up{cluster="",group="",socket="never answered"}', values: 0x60}
      - {series: 'wirepaxos_proposer_leads{cluster="a",group="1",node="4"}', values: 1x60}
      - {series: 'wirepaxos_proposer_leads{cluster="a",group="1",node="5"}', values: 0x60}
      - {series: 'wirepaxos_proposer_slow{cluster="a",group="1",node="4"}', values: 0x60}
      - {series: 'wirepaxos_application_quorum{cluster="a",group="1",socket="s"}', values: 1x60}
      - {series: 'wirepaxos_application_bytes{cluster="a",group="1",socket="s"}', values: 800x60}
      - {series: 'wirepaxos_application_most_bytes{cluster="a",group="1",socket="s"}', values: 1000x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="4",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="4",acceptor="2"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="4",acceptor="3"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="4",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="4",acceptor="2"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="4",acceptor="3"}', values: 1x60}
      # healed before the first scrape
      - {series: 'wirepaxos_disk_damages_found_total{node="1"}', values: 1x60}
      - {series: 'wirepaxos_disk_damages_healed_total{node="1"}', values: 1x60}
      # a follower does not know who votes
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="5",acceptor="1"}', values: 0x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="5",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_leadership_changes_total{cluster="a",group="1",node="4",cause="silence"}', values: 1x60}
      - {series: 'wirepaxos_dropped_total{cluster="a",group="1",socket="s",reason="check"}', values: 0+1x60}
      - {series: 'wirepaxos_dropped_total{cluster="a",group="1",socket="s",reason="source"}', values: 3x60}
      - {series: 'wirepaxos_port_rx_dropped_total{interface="eth1",queue="0",socket="s"}', values: 9x60}
      # frames on other queues take the slow path, and are not lost
      - {series: 'wirepaxos_port_unsteered_total{interface="eth1",queue="0",socket="s"}', values: 0+1x60}
      - {series: 'wirepaxos_loop_away_others_total{socket="s",at_least="0.1ms"}', values: 0+9x60}
      - {series: 'wirepaxos_loop_away_others_total{socket="s",at_least="100ms"}', values: 30x60}
      - {series: 'wirepaxos_acceptor_log_hangs_total{node="1"}', values: 1x60}
      - {series: 'wirepaxos_acceptor_log_hang_seconds{node="1"}', values: 0x60}
      - {series: 'wirepaxos_acceptor_log_full{node="1"}', values: 0x60}
      - {series: 'wirepaxos_learner_stuck{cluster="a",group="1",node="6"}', values: 0x60}
      - {series: 'wirepaxos_peer_loss{socket="s",peer="2"}', values: 0.05x60}
      - {series: 'wirepaxos_peer_narrow{socket="s",peer="2"}', values: 1x60}
      - {series: 'wirepaxos_peer_one_way{socket="s",peer="2"}', values: 0x60}
      - {series: 'wirepaxos_peer_blocked{socket="s",peer="2"}', values: 0x60}
      - {series: 'wirepaxos_peer_duplicate{socket="s",peer="2"}', values: 0x60}
      - {series: 'wirepaxos_peer_foreign{socket="s",peer="2"}', values: 0x60}
    alert_rule_test:
      - {alertname: WirepaxosDuplicateNode, eval_time: 12m}
      - {alertname: WirepaxosForeignPeer, eval_time: 12m}
      - {alertname: WirepaxosNoLeader, eval_time: 12m}
      - {alertname: WirepaxosQuorumAtRisk, eval_time: 12m}
      - {alertname: WirepaxosProcessDown, eval_time: 12m}
      - {alertname: WirepaxosLeaderChanges, eval_time: 12m}
      - {alertname: WirepaxosLearnerHoldsBack, eval_time: 12m}
      - {alertname: WirepaxosDeliveryStopped, eval_time: 12m}
      - {alertname: WirepaxosForgedFrames, eval_time: 12m}
      - {alertname: WirepaxosNICDrops, eval_time: 12m}
      - {alertname: WirepaxosBrokenPath, eval_time: 12m}
      - {alertname: WirepaxosLoopOffCore, eval_time: 12m}
      - {alertname: WirepaxosDisk, eval_time: 12m}
      - {alertname: PaxoskvNoQuorum, eval_time: 12m}
      - {alertname: PaxoskvFull, eval_time: 12m}

  - name: nobody leads, and in another cluster no process is left
    interval: 15s
    input_series:
      - {series: 'wirepaxos_up{cluster="a",group="1",socket="s"}', values: 1x60}
      - {series: 'wirepaxos_proposer_leads{cluster="a",group="1",node="4"}', values: 1x20 0x40}
      - {series: 'wirepaxos_up{cluster="b",group="1",socket="s"}', values: 1x20 0x40}
      - {series: 'wirepaxos_proposer_leads{cluster="b",group="1",node="4"}', values: 1x20 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WirepaxosNoLeader",alertstate="firing"})', eval_time: 4m}
      - expr: count(ALERTS{alertname="WirepaxosNoLeader",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{value: 2}]

  - name: a long script ends, and later a command does not
    interval: 15s
    input_series:
      - {series: 'wirepaxos_stalled_instance{socket="s"}', values: 7 stale _x18 123456789x20}
    alert_rule_test:
      - {alertname: WirepaxosApplyStalled, eval_time: 30s}
      - alertname: WirepaxosApplyStalled
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, socket: s}
            exp_annotations:
              summary: The replica behind s does not finish a command of instance 123456789.
              runbook: RUNBOOK.md#wirepaxosapplystalled

  - name: a follower falls behind by more than half a ring
    interval: 1m
    input_series:
      - {series: 'wirepaxos_events_oldest{socket="s"}', values: 1000x10}
      - {series: 'wirepaxos_events_next{socket="s"}', values: 2000x10}
      - {series: 'wirepaxos_events_max_lag{socket="s"}', values: 400x4 600x5}
    alert_rule_test:
      - {alertname: WirepaxosFollowerBehind, eval_time: 4m}
      - alertname: WirepaxosFollowerBehind
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, socket: s}
            exp_annotations:
              summary: A follower of the replica behind s misses events, or soon will.
              runbook: RUNBOOK.md#wirepaxosfollowerbehind

  - name: one replica is repaired between two scrapes, and the log of another one forks
    interval: 1m
    input_series:
      - {series: 'wirepaxos_learner_verify_repairs_total{cluster="c",node="1"}', values: 0x5 1x90}
      - {series: 'wirepaxos_learner_forked{cluster="c",node="2"}', values: 0x80 1x10}
    alert_rule_test:
      - {alertname: WirepaxosReplicasDiffer, eval_time: 4m}
      - alertname: WirepaxosReplicasDiffer
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, node: "1"}
            exp_annotations:
              summary: Replica 1 of cluster c differs from others, or did in the last hour.
              runbook: RUNBOOK.md#wirepaxosreplicasdiffer
      - alertname: WirepaxosReplicasDiffer
        eval_time: 85m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, node: "2"}
            exp_annotations:
              summary: Replica 2 of cluster c differs from others, or did in the last hour.
              runbook: RUNBOOK.md#wirepaxosreplicasdiffer

  - name: all vote, and after five minutes one replica lacks the state
    interval: 15s
    input_series:
      - {series: 'wirepaxos_proposer_leads{cluster="a",group="1",node="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_may_fail{cluster="a",group="1",node="1"}', values: 1x20 0x40}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="1",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="1",acceptor="2"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="1",acceptor="3"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="1",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="1",acceptor="2"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="1",acceptor="3"}', values: 1x60}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WirepaxosQuorumAtRisk"})', eval_time: 4m}
      - expr: count(ALERTS{alertname="WirepaxosQuorumAtRisk",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{value: 1}]

  - name: trouble of all kinds
    interval: 15s
    input_series:
      - {series: 'wirepaxos_up{cluster="a",group="1",socket="s"}', values: 1x30 0x30}
      - {series: 'wirepaxos_proposer_leads{cluster="a",group="1",node="4"}', values: 1x60}
      - {series: 'wirepaxos_proposer_slow{cluster="a",group="1",node="4"}', values: 6x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="4",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="4",acceptor="2"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_votes{cluster="a",group="1",node="4",acceptor="3"}', values: 0x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="4",acceptor="1"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="4",acceptor="2"}', values: 1x60}
      - {series: 'wirepaxos_proposer_members_acceptor_seat{cluster="a",group="1",node="4",acceptor="3"}', values: 1x60}
      - {series: 'wirepaxos_proposer_leadership_changes_total{cluster="a",group="1",node="4",cause="silence"}', values: 0+1x60}
      - {series: 'wirepaxos_dropped_total{cluster="a",group="1",socket="s",reason="source"}', values: 0x40 1x20}
      - {series: 'wirepaxos_port_rx_dropped_total{interface="eth1",queue="0",socket="s"}', values: 0+1x60}
      - {series: 'wirepaxos_loop_away_others_total{cluster="a",group="1",socket="s",at_least="10ms"}', values: 0+1x60}
      - {series: 'wirepaxos_acceptor_log_hangs_total{node="1"}', values: 0x40 1x20}
      # a write began to hang ten minutes ago
      - {series: 'wirepaxos_acceptor_log_hangs_total{node="2"}', values: 0x8 1x52}
      - {series: 'wirepaxos_acceptor_log_hang_seconds{node="2"}', values: 0x8 1+15x52}
      - {series: 'wirepaxos_learner_log_full{node="6"}', values: 1x60}
      - {series: 'wirepaxos_disk_damages_found_total{node="1"}', values: 1x60}
      - {series: 'wirepaxos_disk_damages_healed_total{node="1"}', values: 0x60}
      - {series: 'wirepaxos_disk_damages_found_total{node="2"}', values: 0x8 1x52}
      - {series: 'wirepaxos_disk_damages_healed_total{node="2"}', values: 0x8 1x52}
      - {series: 'wirepaxos_peer_loss{socket="s",peer="1"}', values: 0.7x60}
      - {series: 'wirepaxos_peer_one_way{socket="s",peer="2"}', values: 1x60}
      - {series: 'wirepaxos_peer_blocked{socket="s",peer="3"}', values: 1x60}
      - {series: 'wirepaxos_peer_duplicate{socket="s",peer="3"}', values: 1x60}
      - {series: 'wirepaxos_peer_foreign{socket="s",peer="3"}', values: 1x60}
      - {series: 'wirepaxos_learner_stuck{cluster="a",group="1",node="6"}', values: 1x60}
      - {series: 'wirepaxos_application_quorum{cluster="a",group="1",socket="s"}', values: 0x60}
      - {series: 'wirepaxos_application_bytes{cluster="a",group="1",socket="s"}', values: 950x60}
      - {series: 'wirepaxos_application_most_bytes{cluster="a",group="1",socket="s"}', values: 1000x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="WirepaxosQuorumAtRisk"}', value: 1}
          - {labels: '{alertname="WirepaxosProcessDown"}', value: 1}
          - {labels: '{alertname="WirepaxosLeaderChanges"}', value: 1}
          - {labels: '{alertname="WirepaxosLearnerHoldsBack"}', value: 1}
          - {labels: '{alertname="WirepaxosDeliveryStopped"}', value: 1}
          - {labels: '{alertname="WirepaxosForgedFrames"}', value: 1}
          - {labels: '{alertname="WirepaxosNICDrops"}', value: 1}
          - {labels: '{alertname="WirepaxosBrokenPath"}', value: 3}
          - {labels: '{alertname="WirepaxosDuplicateNode"}', value: 1}
          - {labels: '{alertname="WirepaxosForeignPeer"}', value: 1}
          - {labels: '{alertname="WirepaxosLoopOffCore"}', value: 1}
          - {labels: '{alertname="WirepaxosDisk"}', value: 3}
          - {labels: '{alertname="WirepaxosDamage"}', value: 2}
          - {labels: '{alertname="PaxoskvNoQuorum"}', value: 1}
          - {labels: '{alertname="PaxoskvFull"}', value: 1}

  - name: after five minutes one certificate expires and another has two weeks left; both are renewed
    interval: 1m
    input_series:
      - {series: 'wirepaxos_application_certificate_expiry_timestamp_seconds{socket="s"}', values: 300x9 9000000}
      - {series: 'wirepaxos_application_certificate_expiry_timestamp_seconds{socket="t"}', values: 1209900x9 9000000}
    promql_expr_test:
      - expr: count by (alertname, socket) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="PaxoskvCertificateExpires",socket="s"}', value: 1}
      - expr: count by (alertname, socket) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="PaxoskvCertificateExpired",socket="s"}', value: 1}
          - {labels: '{alertname="PaxoskvCertificateExpires",socket="t"}', value: 1}
      - {expr: ALERTS, eval_time: 10m}
