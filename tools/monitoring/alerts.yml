# Alerts for Prometheus, over what `wirepaxos metrics` shows. Each is a heading of RUNBOOK.md, which
# says what to do. alerts_test.yml and absent_test.yml show when they fire.
groups:
  - name: wirepaxos
    rules:
      - alert: WirepaxosClusterGone
        # The other critical alerts need a living exporter. This one remembers a cluster for a day.
        expr: |
          max by (cluster, group) (last_over_time(wirepaxos_up{cluster!=""}[1d]))
          unless on (cluster, group) wirepaxos_up
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No machine reports group {{ $labels.group }} of cluster {{ $labels.cluster }} any more.
          runbook: RUNBOOK.md#wirepaxosclustergone

      - alert: WirepaxosNoLeader
        # wirepaxos_up is there as long as the exporter is, also when all processes have died.
        expr: max by (cluster, group) (wirepaxos_proposer_leads or 0 * wirepaxos_up{cluster!=""}) < 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Nobody leads group {{ $labels.group }} of cluster {{ $labels.cluster }}, so it takes no values.
          runbook: RUNBOOK.md#wirepaxosnoleader

      - alert: WirepaxosQuorumAtRisk
        # As the leader sees it, counting votes and copies of the state. Without a quorum nobody leads.
        # One or two voters can never spare one. A leader of an older version reports only votes.
        expr: |
          (
            max by (cluster, group, node) (wirepaxos_proposer_members_may_fail)
            or sum by (cluster, group, node) (wirepaxos_proposer_members_acceptor_votes)
              - 1 - floor(count by (cluster, group, node) (wirepaxos_proposer_members_acceptor_seat > 0) / 2)
          ) <= 0
          and count by (cluster, group, node) (wirepaxos_proposer_members_acceptor_seat > 0) > 2
          and on (cluster, group, node) wirepaxos_proposer_leads == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.cluster }} stops if one more machine is lost.
          runbook: RUNBOOK.md#wirepaxosquorumatrisk

      - alert: WirepaxosProcessDown
        # A cluster of five goes on without two of its nodes, and looks as if all were well.
        # A dead machine, or a dead process with --http, leaves a target that reports no node.
        expr: |
          wirepaxos_up{cluster!=""} == 0
          or last_over_time(wirepaxos_up{cluster!=""}[1d])
            and on (job, instance) (up unless on (job, instance) wirepaxos_up{cluster!=""})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The process behind {{ $labels.socket }} of cluster {{ $labels.cluster }} does not answer.
          runbook: RUNBOOK.md#wirepaxosprocessdown

      - alert: WirepaxosLeaderChanges
        # As the proposer sees it that saw most: leaderships that began.
        expr: |
          max by (cluster, group) (
            sum by (cluster, group, node) (
              increase(wirepaxos_proposer_leadership_changes_total{cause=~"first|silence|asked|heard|told"}[10m])
            )
          ) > 3
        labels: {severity: warning}
        annotations:
          summary: The leader of cluster {{ $labels.cluster }} changed {{ $value | humanize }} times in ten minutes.
          runbook: RUNBOOK.md#wirepaxosleaderchanges

      - alert: WirepaxosLearnerHoldsBack
        expr: wirepaxos_proposer_slow > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: Learner {{ $value }} of cluster {{ $labels.cluster }} is slower than the others, and all wait for it.
          runbook: RUNBOOK.md#wirepaxoslearnerholdsback

      - alert: WirepaxosDeliveryStopped
        # A leader goes on until its window is full, and nobody gets an answer.
        expr: wirepaxos_learner_stuck > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Learner {{ $labels.node }} of cluster {{ $labels.cluster }} has stopped delivering.
          runbook: RUNBOOK.md#wirepaxosdeliverystopped

      - alert: WirepaxosApplyStalled
        # The series is there while a command has been applying for over a second.
        expr: wirepaxos_stalled_instance
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The replica behind {{ $labels.socket }} does not finish a command of instance {{ $value | printf "%.0f" }}.
          runbook: RUNBOOK.md#wirepaxosapplystalled

      - alert: WirepaxosFollowerBehind
        # A ring that has dropped no event yet may have space for many more.
        expr: |
          increase(wirepaxos_events_gone_total[5m]) > 0
          or wirepaxos_events_max_lag > (wirepaxos_events_next - wirepaxos_events_oldest) / 2
            and wirepaxos_events_oldest > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A follower of the replica behind {{ $labels.socket }} misses events, or soon will.
          runbook: RUNBOOK.md#wirepaxosfollowerbehind

      - alert: WirepaxosReplicasDiffer
        # A repair may be over between two scrapes, so it counts for an hour.
        expr: |
          wirepaxos_learner_forked > 0
          or wirepaxos_learner_verify_diverged > 0 or wirepaxos_learner_verify_disputed > 0
          or increase(wirepaxos_learner_verify_repairs_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: Replica {{ $labels.node }} of cluster {{ $labels.cluster }} differs from others, or did in the last hour.
          runbook: RUNBOOK.md#wirepaxosreplicasdiffer

      - alert: WirepaxosForgedFrames
        expr: |
          sum by (cluster, group, socket, reason) (
            increase(wirepaxos_dropped_total{reason=~"source|seal|plain|replay"}[5m])
          ) > 0
        labels: {severity: critical}
        annotations:
          summary: Frames that claim to be of cluster {{ $labels.cluster }} came from elsewhere ({{ $labels.reason }}).
          runbook: RUNBOOK.md#wirepaxosforgedframes

      - alert: WirepaxosNICDrops
        expr: increase(wirepaxos_port_rx_dropped_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} of {{ $labels.interface }} lost frames before {{ $labels.socket }} saw them.
          runbook: RUNBOOK.md#wirepaxosnicdrops

      - alert: WirepaxosBrokenPath
        # A narrow path is harmless, and a full link loses a few percent.
        expr: wirepaxos_peer_one_way > 0 or wirepaxos_peer_blocked > 0 or wirepaxos_peer_loss > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The process behind {{ $labels.socket }} hears node {{ $labels.peer }}, but its frames do not get there.
          runbook: RUNBOOK.md#wirepaxosbrokenpath

      - alert: WirepaxosDuplicateNode
        expr: wirepaxos_peer_duplicate > 0
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.peer }} answers {{ $labels.socket }} at two addresses.
          runbook: RUNBOOK.md#wirepaxosduplicatenode

      - alert: WirepaxosForeignPeer
        expr: wirepaxos_peer_foreign > 0
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.peer }} belongs to another cluster than the process behind {{ $labels.socket }}.
          runbook: RUNBOOK.md#wirepaxosforeignpeer

      - alert: WirepaxosLoopOffCore
        # A leader that is away for its timeout is replaced.
        expr: |
          sum by (cluster, group, socket) (
            increase(wirepaxos_loop_away_others_total{at_least=~"10ms|100ms"}[5m])
          ) > 10
        labels: {severity: warning}
        annotations:
          summary: Other threads took the core of {{ $labels.socket }} for 10 ms or more, {{ $value | humanize }} times.
          runbook: RUNBOOK.md#wirepaxosloopoffcore

      - alert: WirepaxosDisk
        # An operation hangs if it takes longer than a second. One that never ends counts once.
        expr: |
          increase(wirepaxos_acceptor_log_hangs_total[5m]) > 0
          or increase(wirepaxos_learner_log_hangs_total[5m]) > 0
          or wirepaxos_acceptor_log_hang_seconds > 0 or wirepaxos_learner_log_hang_seconds > 0
          or wirepaxos_acceptor_log_full > 0 or wirepaxos_learner_log_full > 0
          or wirepaxos_acceptor_log_failed > 0 or wirepaxos_learner_log_failed > 0
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.node }} cannot write its log, or only slowly.
          runbook: RUNBOOK.md#wirepaxosdisk

      - alert: WirepaxosDamage
        # Healing may be over between two scrapes, so it counts for an hour.
        expr: |
          wirepaxos_disk_damages_found_total > wirepaxos_disk_damages_healed_total
          or increase(wirepaxos_disk_damages_found_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} has a damaged file, or had one in the last hour.
          runbook: RUNBOOK.md#wirepaxosdamage

      - alert: PaxoskvNoQuorum
        # As the store sees it, which reads all the time. Cut off from the others it answers no client.
        expr: wirepaxos_application_quorum < 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: The store behind {{ $labels.socket }} gets no answer from the cluster, and answers its clients with an error.
          runbook: RUNBOOK.md#paxoskvnoquorum

      - alert: PaxoskvFull
        expr: wirepaxos_application_bytes > 0.9 * wirepaxos_application_most_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The keys of cluster {{ $labels.cluster }} have {{ $value | humanize1024 }}B, nine tenths of --max-memory or more.
          runbook: RUNBOOK.md#paxoskvfull

      - alert: PaxoskvCertificateExpires
        expr: wirepaxos_application_certificate_expiry_timestamp_seconds - time() > 0 <= 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The TLS certificate of the store behind {{ $labels.socket }} expires in {{ $value | humanizeDuration }}.
          runbook: RUNBOOK.md#paxoskvcertificateexpires

      - alert: PaxoskvCertificateExpired
        expr: wirepaxos_application_certificate_expiry_timestamp_seconds <= time()
        labels: {severity: critical}
        annotations:
          summary: The TLS certificate of the store behind {{ $labels.socket }} has expired, so clients cannot connect.
          runbook: RUNBOOK.md#paxoskvcertificateexpired
