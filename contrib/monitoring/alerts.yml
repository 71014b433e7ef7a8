# Alert rules for Prometheus. docs/monitoring.md says what to do about each of them.
groups:
  - name: unio
    rules:
      - alert: UnioDown
        expr: up{job="unio"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The broker {{ $labels.instance }} is not responding"

      - alert: UnioFault
        expr: increase(unio_faults_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A fault (a bug) in the broker {{ $labels.instance }} ended a connection"
          description: "The log has the details. Please report them."

      - alert: UnioMachineLost
        expr: unio_cluster_connected_machines < unio_cluster_machines
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach all nodes of its cluster"
          description: "unio cluster status shows which. docs/cluster.md explains how to replace a lost one."

      - alert: UnioMajorityLost
        expr: unio_cluster_quorum == 0 unless ignoring (state) unio_cluster_state{state="stalled"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no quorum: it refuses clients with persistent sessions"
          description: "Restart the other nodes. See docs/cluster.md if the majority is lost for good."

      - alert: UnioNodeStalled
        expr: unio_cluster_state{state="stalled"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write: it refuses clients with persistent sessions"
          description: "Its disk is full or does not respond. See docs/cluster.md."

      - alert: UnioShardsWithoutQuorum
        expr: unio_cluster_shards_without_quorum > 0 and unio_cluster_quorum == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} of 256 shards have no quorum, as seen by {{ $labels.instance }}: their sessions are not served"
          description: "Restart the lost nodes. See docs/cluster.md if they are lost for good."

      - alert: UnioTooFewCopies
        expr: unio_cluster_shards_underreplicated > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} of 256 shards have too few replicas, as seen by {{ $labels.instance }}"
          description: "unio cluster status shows which node is lost, or has no data yet."

      - alert: UnioNoNodeMayFail
        expr: unio_cluster_tolerated_failures == 0 and unio_cluster_machines > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "One more failure stops the cluster of {{ $labels.instance }}, or a part of it"
          description: "Replace the lost nodes, or add nodes until there are three data nodes."

      - alert: UnioLinkBroken
        expr: unio_cluster_broken_links > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reaches a node of its cluster only through a third node"
          description: "unio cluster status shows which. Repair the network between the two."

      - alert: UnioCopiesDiffer
        expr: increase(unio_cluster_differences_total[1d]) > 0
        labels:
          severity: critical
        annotations:
          summary: "The data on {{ $labels.instance }} differs from that on another node"
          description: "The logs show which node differs from both others. Replace it, and please report this."

      - alert: UnioFlowProblem
        expr: unio_flow_problem > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The flow {{ $labels.flow }} is not running, or its user lacks a permission"
          description: "The console's Flows page shows why."

      - alert: UnioFlowBehind
        expr: unio_flow_lag_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: "Messages have been queued for 5 minutes for {{ $labels.action }} of the flow {{ $labels.flow }}"
          description: "The console's Flows page shows why."

      - alert: UnioStoreFull
        expr: unio_store_full == 1
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full: new sessions and messages that must be stored are refused"

      - alert: UnioDiskFills
        expr: predict_linear(unio_store_free_bytes[6h], 2 * 86400) < 0 and unio_store_free_bytes > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within two days"

      - alert: UnioMessagesLost
        expr: sum by (instance, cause) (increase(unio_messages_dropped_total{cause=~"queue_full|buffer_full|store_full"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is dropping messages: {{ $labels.cause }}"

      - alert: UnioQueuesNearlyFull
        expr: unio_queues_nearly_full > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} clients of {{ $labels.instance }} have nearly full queues"

      - alert: UnioSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(unio_delivery_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 delivery latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"

      - alert: UnioStoreSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(unio_store_commit_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: acknowledgements are delayed"

      - alert: UnioLoginsRefused
        expr: sum by (instance) (rate(unio_authentications_total{outcome="refused"}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} logins per second"

      - alert: UnioAuthenticationFails
        expr: sum by (instance, backend) (increase(unio_authentications_total{outcome="unavailable"}[5m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.backend }} is not responding to {{ $labels.instance }}, so clients cannot log in"

      - alert: UnioCertificateEnds
        expr: unio_certificate_not_after_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"

      - alert: UnioBridgeDown
        expr: unio_bridge_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The bridge {{ $labels.bridge }} of {{ $labels.instance }} is not connected, or is blocked"
          description: "unio bridge list shows why."

      - alert: UnioBridgeBehind
        expr: unio_bridge_catch_up_seconds != 0
        labels:
          severity: warning
        annotations:
          summary: "The bridge {{ $labels.bridge }} of {{ $labels.instance }} is more than 5 minutes behind"
          description: >-
            {{ with printf "rate(unio_bridge_messages_sent_total{instance=%q,bridge=%q}[1m])" $labels.instance $labels.bridge | query -}}
            It sends {{ . | first | value | humanize }} messages a second. {{ end -}}
            {{ if gt $value 0.0 }}It catches up in about {{ $value | humanizeDuration }}.{{ else }}It does not catch up.{{ end }}

      - alert: UnioBridgeDeadLetters
        expr: unio_bridge_dead_letters > 0
        labels:
          severity: warning
        annotations:
          summary: "The bridge {{ $labels.bridge }} of {{ $labels.instance }} keeps {{ $value }} messages that the remote broker has refused"
          description: "unio bridge letters shows them, and unio bridge retry sends them again."
