# Alerts for Prometheus. The admin listener is on loopback, so run an agent beside
# each instance to scrape it and forward the samples:
#
#   scrape_configs:
#     - job_name: likectl
#       scrape_interval: 15s
#       static_configs: [{targets: ["127.0.0.1:9090"], labels: {instance: likectl-1}}]
#   rule_files: [likectl.rules.yml]   # on the central Prometheus
#
# severity: page is urgent, ticket can wait for working hours. Every alert says what
# happened (summary), what that means for the likes (data) and what to run on the
# instance's machine (run): DIR is its data folder, FILE its configuration.
# Each P99 threshold is a bucket boundary, so the comparison is exact: P99 is
# above 100 ms when more than 1 % took longer.
groups:
  - name: likectl-service
    rules:
      - alert: LikectlInstanceDown
        expr: up{job="likectl"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not responding to Prometheus"
          data: "No acknowledged write is lost. Each is in the database, the log or this instance's spool. Keep its data folder."
          run: "curl -s http://127.0.0.1:9090/healthz; journalctl -u likectl; restarting it is safe"
      - alert: LikectlDegraded
        expr: likectl_mode > 1 and likectl_mode < 4
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} serves in mode {{ $value }}"
          data: "Likes are stored durably and counted later. Reads may be stale (X-Stale-Data). Nothing is lost."
          run: "curl -s http://127.0.0.1:9090/readyz names the backend that is down; likectl doctor -c FILE says why"
      - alert: LikectlWithoutDatabase
        expr: likectl_mode >= 4
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot reach its database (mode {{ $value }})"
          data: "Tier 1 refuses likes with 503; higher tiers accept them (202) and serve last known counts. No acknowledged write is lost."
          run: "curl -s http://127.0.0.1:9090/readyz; bring the database back: likectl reconnects by itself; then likectl doctor -c FILE"
      - alert: LikectlHighErrorRate
        expr: |
          sum by (job) (rate(likectl_http_request_duration_seconds_count{status=~"5.."}[5m]))
            / sum by (job) (rate(likectl_http_request_duration_seconds_count[5m])) > 0.001
          and sum by (job) (increase(likectl_http_request_duration_seconds_count{status=~"5.."}[5m])) > 10
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail (target: below 0.01 %)"
          data: "unavailable and overloaded: nothing was applied. uncertain and timeout: the write may have been applied; retrying is safe."
          run: "likectl top --data DIR --admin http://127.0.0.1:9090; the log has every failed request by its id"
      - alert: HighWriteLatency
        expr: |
          1 - sum by (job) (rate(likectl_http_request_duration_seconds_bucket{kind="write",route!~".*:batch",le="0.1"}[2m]))
            / sum by (job) (rate(likectl_http_request_duration_seconds_count{kind="write",route!~".*:batch"}[2m])) > 0.01
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "P99 of single writes is above 100 ms: {{ $value | humanizePercentage }} take longer (target: P99 below 50 ms)"
          data: "No data is at risk: a like is acknowledged only when it is durable."
          run: "likectl top --data DIR --admin http://127.0.0.1:9090 shows how long commits take; if they are slow, the database or its disk is slow: likectl doctor -c FILE"
      - alert: HighReadLatency
        expr: |
          1 - sum by (job) (rate(likectl_http_request_duration_seconds_bucket{kind="read",le="0.05"}[2m]))
            / sum by (job) (rate(likectl_http_request_duration_seconds_count{kind="read"}[2m])) > 0.01
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "P99 of reads is above 50 ms: {{ $value | humanizePercentage }} take longer (target: P99 below 20 ms)"
          data: "No data is at risk."
          run: "likectl top --data DIR --admin http://127.0.0.1:9090; is Redis down? curl -s http://127.0.0.1:9090/readyz"
      - alert: LikectlQueueFilling
        expr: likectl_queued_operations + likectl_waiting_requests > 2048
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} operations wait on {{ $labels.instance }}: the store has been too slow for them for a minute"
          data: "Nothing is lost. A write that has waited for http.max_write_wait is refused (503 overloaded, nothing applied)."
          run: "likectl doctor -c FILE; likectl top --data DIR --admin http://127.0.0.1:9090 names hot items"
      - alert: LikectlCommitFailures
        expr: sum by (job, instance, kind, reason) (increase(likectl_commit_failures_total[5m])) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "transactions ({{ $labels.kind }}) of {{ $labels.instance }} fail: {{ $labels.reason }}"
          data: "unavailable: nothing applied. uncertain: the write may have been applied, and the client got 503. Retrying is safe."
          run: "likectl doctor -c FILE; the log of {{ $labels.instance }} has the database's error"
      - alert: LikectlFilesRunOut
        expr: process_open_fds{job="likectl"} / process_max_fds{job="likectl"} > 0.8
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          data: "No data is at risk: connections beyond the limit are closed before they are read."
          run: "ulimit -n; raise LimitNOFILE, or lower http.idle_timeout"

  - name: likectl-counts
    rules:
      - alert: CounterDrift
        expr: likectl_drift_ratio > 0.01
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the counters differ from their likes (target: below 0.1 %)"
          data: "The stored likes are correct. Reconcile recounts them, and is safe under load."
          run: "likectl reconcile --all --data DIR --admin http://127.0.0.1:9090 repairs them; then run it with --dry-run instead of --all, which clears this alert"
      - alert: LikectlDriftFound
        expr: increase(likectl_drift_found_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} found counters that differ from their likes: {{ $labels.cause }}"
          data: "likectl changes both in one transaction: something else writes to the tables, or the cache missed a repair. The stored likes are correct."
          run: "likectl reconcile --dry-run --data DIR --admin http://127.0.0.1:9090 lists them and bounds the age of the drift"
      - alert: LikectlDriftLeft
        expr: likectl_drift_left > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} counters were left wrong by the last reconciliation on {{ $labels.instance }}"
          data: "These counts are wrong until they are repaired; the likes behind them are right."
          run: "likectl reconcile --all --data DIR --admin http://127.0.0.1:9090 repairs them; then run it with --dry-run instead of --all, which clears this alert"
      - alert: LikectlReconcileOverdue
        expr: time() - (max by (job) (likectl_reconcile_last_end_timestamp_seconds) > 0) > 86400
        labels: {severity: ticket}
        annotations:
          summary: "the last full reconciliation is {{ $value | humanizeDuration }} old"
          data: "No damage is known, but drift would go unnoticed."
          run: "likectl reconcile --dry-run --data DIR --admin http://127.0.0.1:9090"

  - name: likectl-traffic
    rules:
      - alert: HotItemOverload
        expr: sum by (job) (likectl_hot_items) > 5000
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} items are liked more often than hot.threshold (target: below 1000)"
          data: "No data is at risk: counts stay exact. One item in the news is normal, thousands are an attack."
          run: "likectl top --data DIR --admin http://127.0.0.1:9090 names them; lower limits.ip, or list the senders in abuse.reputation.file"
      - alert: LikectlDedupRate
        expr: |
          sum by (job) (rate(likectl_operations_total{operation="like",outcome="unchanged"}[5m]))
            / sum by (job) (rate(likectl_operations_total{operation="like"}[5m])) > 0.2
          and sum by (job) (rate(likectl_operations_total{operation="like"}[5m])) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of likes are repeats (normal: 5 %)"
          data: "No data is at risk: a like counts once. A client is retrying in a loop, or someone is probing accounts."
          run: "likectl top --data DIR --admin http://127.0.0.1:9090; then limits.like, or abuse.velocity"
      - alert: LikectlManyRefused
        expr: |
          sum by (job, bucket) (rate(likectl_rate_limited_total[5m]))
            / on (job) group_left sum by (job) (rate(likectl_http_request_duration_seconds_count[5m])) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests are refused by limits.{{ $labels.bucket }}"
          data: "No data is at risk: a refused call changes nothing."
          run: "likectl config print -c FILE; with bucket ip: is the load balancer in limits.trusted_proxies?"
      - alert: LikectlKeysNotRead
        expr: |
          increase(likectl_auth_key_reads_total{result="failed"}[15m]) > 0
          unless ignoring (result) increase(likectl_auth_key_reads_total{result="ok"}[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot read the token keys of {{ $labels.source }}"
          data: "No data is at risk. The last good keys stay in use: new keys are not accepted, and revoked ones still are."
          run: "likectl config validate -c FILE; check the key source that {{ $labels.source }} names"
      - alert: LikectlListNotRead
        expr: |
          increase(likectl_abuse_file_reads_total{result="failed"}[15m]) > 0
          unless ignoring (result) increase(likectl_abuse_file_reads_total{result="ok"}[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot reload its abuse file {{ $labels.file }}"
          data: "No data is at risk. The last good version stays in use."
          run: "the log of {{ $labels.instance }} names the line; likectl config validate -c FILE"
      - alert: LikectlScorerAway
        expr: |
          sum by (job) (rate(likectl_abuse_scorer_requests_total{result=~"error|open|busy"}[5m]))
            / sum by (job) (rate(likectl_abuse_scorer_requests_total[5m])) > 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of calls to abuse.scorer fail"
          data: "Likes pass or are refused as abuse.scorer.on_error says; counts stay exact."
          run: "likectl config print -c FILE shows abuse.scorer.url; check that service"

  # From tier 2 on.
  - name: likectl-backends
    rules:
      - alert: LikectlBackendDown
        expr: likectl_backend_up == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.backend }} is down for {{ $labels.instance }}"
          data: "Without Redis everything stays exact, and slower. Without Cassandra likes wait in the log, counts stand still and lists return 503. Without a database or Kafka likes are accepted (202) and reads are marked stale; tier 1 returns 503 and applies nothing."
          run: "curl -s http://127.0.0.1:9090/readyz; likectl doctor -c FILE"
      - alert: LikectlSpoolWaits
        expr: likectl_spool_oldest_seconds > 300
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has spooled likes that were accepted {{ $value | humanizeDuration }} ago and are not counted yet"
          data: "They are on this instance's disk only. Do not delete its data folder; they are applied when the database is back."
          run: "curl -s http://127.0.0.1:9090/readyz; bring the database back"
      - alert: LikectlSpoolStuck
        expr: likectl_spool_operations > 0 and on (job, instance) likectl_mode == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not replaying its {{ $value }} spooled likes although all backends are up"
          data: "They are on this instance's disk only, and not counted. Do not delete its data folder."
          run: "the log of {{ $labels.instance }} says why; likectl doctor -c FILE"
      - alert: LikectlSpoolRefuses
        expr: increase(likectl_spool_accepted_total{result="failed"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot spool likes during an outage: its spool or its disk is full"
          data: "Those likes were refused with 503 and are not stored. Those acknowledged with 202 are on this instance's disk: do not delete its data folder."
          run: "df; likectl spool status --data DIR; make room on the disk, or bring the database back. Do not restart it to raise spool.max_bytes: an instance that starts while Postgres is down refuses likes"
      - alert: LikectlSpoolUnknown
        expr: max by (job) (likectl_unknown_spools) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} instances have left without reporting an empty spool"
          data: "Likes that they accepted with 202 may be on their disks only, and missing from counts and backups. Do not delete their volumes."
          run: "likectl doctor -c FILE names them; start each again, or if its disk is gone: likectl migrate evict NAME --execute"
      - alert: LikectlCacheUnread
        expr: |
          increase(likectl_cache_passes_total{result="failed"}[1m]) > 0
          unless ignoring (result) increase(likectl_cache_passes_total{result="ok"}[1m]) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot repair the cache, and has stopped reading from it"
          data: "No data is at risk: counts are read from the database, exact and slower."
          run: "curl -s http://127.0.0.1:9090/readyz; likectl doctor -c FILE"
      - alert: LikectlCacheWrong
        expr: increase(likectl_cache_wrong_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} found {{ $value }} cached counts wrong"
          data: "They were replaced. The likes and the database's counts are right."
          run: "keep the log of {{ $labels.instance }}; does anybody else write to this Redis? redis-cli client list"
      - alert: LikectlLimitsLocal
        expr: |
          sum by (job) (rate(likectl_limit_decisions_total{source="local"}[5m]))
            / sum by (job) (rate(likectl_limit_decisions_total[5m])) > 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of rate-limit decisions are local instead of shared"
          data: "No data is at risk, but N instances allow up to N times each limit."
          run: "curl -s http://127.0.0.1:9090/readyz; bring Redis back; shared counting resumes by itself"
      - alert: LikectlCacheBacklog
        expr: likectl_cache_dirty_rows > 100000 or likectl_cache_backlog_seconds > 600
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A backlog of changes waits to reach the cache"
          data: "Nothing is lost. The table cache_dirty grows while Redis is down."
          run: "curl -s http://127.0.0.1:9090/readyz; bring Redis back; the backlog drains by itself"
      - alert: LikectlLogLag
        expr: max by (job) (likectl_log_lag_seconds) > 10
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "counts are {{ $value | humanizeDuration }} behind the log"
          data: "Likes are in the log and not lost. If a database is down for longer than kafka.retention, its part of the log expires unread."
          run: "curl -s http://127.0.0.1:9090/readyz; likectl top --data DIR --admin http://127.0.0.1:9090; bring the database back, or add instances with --roles aggregator"
      - alert: LikectlLogUnread
        # With no aggregator running there is no lag metric, so this uses the heartbeats.
        expr: likectl_cache_told_age_seconds > 10 and on (job, instance) likectl_backend_up{backend="redis"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has seen no aggregator heartbeat for {{ $value | humanizeDuration }}"
          data: "Likes are in the log and not lost; counts come from the databases, and stop advancing if no aggregator runs."
          run: "does an instance with --roles aggregator run, and reach Redis and each database? curl -s http://127.0.0.1:9090/readyz on each"
      - alert: LikectlOutOfLog
        expr: increase(likectl_out_of_log_total[1h]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} found records missing in the log ({{ $labels.what }})"
          data: "expired: one database lacks acknowledged likes. lost: likes that no database had yet may be lost."
          run: "the log of {{ $labels.instance }} names the partition; check kafka.retention, the topic's replicas and min.insync.replicas"
      - alert: LikectlRecountIncomplete
        expr: max by (job) (likectl_recount_incomplete) > 0
        labels: {severity: ticket}
        annotations:
          summary: "After a restore or failover, the log cannot name all counters that need a recount"
          data: "Some counts may stay wrong. The likes are in Cassandra."
          run: "likectl reconcile --all --restart -c FILE"
      - alert: LikectlDeadLetters
        expr: increase(likectl_dead_letters_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot apply {{ $value }} records (dead-lettered: {{ $labels.result }})"
          data: "These records had no effect and are in the dead-letter topic. If writing them there failed, their partition is blocked until it succeeds."
          run: "likectl dlq list -c FILE; the log of {{ $labels.instance }} has the reasons"
      - alert: CacheHitRateDrop
        expr: |
          sum by (job) (rate(likectl_cache_reads_total{kind="counters",result=~"near|hit"}[5m]))
            / sum by (job) (rate(likectl_cache_reads_total{kind="counters"}[5m])) < 0.9
          and sum by (job) (rate(likectl_cache_reads_total{kind="counters"}[5m])) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "only {{ $value | humanizePercentage }} of the counts come from the cache (target: above 95 %)"
          data: "No data is at risk: misses are read from the database, which carries the load."
          run: "likectl doctor -c FILE shows Redis' memory and evictions; likectl top --data DIR --admin http://127.0.0.1:9090"
      - alert: LikectlReplicaLag
        # Without writes the age of the last one grows and means nothing.
        expr: |
          likectl_replica_lag_seconds > 10
          and on (job) sum by (job) (rate(likectl_commit_operations_count{kind="write"}[2m])) > 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "the read replica is {{ $value | humanizeDuration }} behind"
          data: "Every acknowledged write is on the primary. If the replica is the synchronous one, likes wait for it."
          run: "likectl doctor -c FILE; on the primary: select * from pg_stat_replication"
      - alert: LikectlWebhookLag
        expr: likectl_webhook_lag_seconds > 300
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "a webhook is {{ $value | humanizeDuration }} behind"
          data: "Likes are not affected. Changes are sent again until they are older than changes.retention."
          run: "the log of {{ $labels.instance }} names the receiver and its error"
      - alert: LikectlChangesLag
        expr: likectl_changes_lag_seconds > 300
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "the change feed or the top lists are {{ $value | humanizeDuration }} behind"
          data: "No change is lost: they wait in the databases, which grow meanwhile."
          run: "likectl doctor -c FILE; the log of {{ $labels.instance }} has the cause"
