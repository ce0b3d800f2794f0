# Each alert fires for what it is about and for nothing beside it: at its time, exactly
# the alerts in exp_samples do. Where that is empty, none does.
rule_files: [likectl.rules.yml]
evaluation_interval: 15s
tests:
  - name: "LikectlInstanceDown: down for a minute"
    interval: 15s
    input_series:
      - {series: 'up{job="likectl",instance="a"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LikectlInstanceDown"}', value: 1}]
  - name: "no alert: another job is down, ours was for 30 s"
    interval: 15s
    input_series:
      - {series: 'up{job="other",instance="a"}', values: '0x80'}
      - {series: 'up{job="likectl",instance="a"}', values: '1x5 0x1 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlDegraded: mode 2"
    interval: 15s
    input_series:
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '2x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LikectlDegraded"}', value: 1}]
  - name: "no alert: normal, but for 30 s"
    interval: 15s
    input_series:
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '1x5 3x1 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlWithoutDatabase: mode 4"
    interval: 15s
    input_series:
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '4x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LikectlWithoutDatabase"}', value: 1}]
  - name: "LikectlWithoutDatabase: mode 5"
    interval: 15s
    input_series:
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '5x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LikectlWithoutDatabase"}', value: 1}]
  - name: "no alert: without its database for 30 s"
    interval: 15s
    input_series:
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '1x5 4x1 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlHighErrorRate: 0.2 % fail"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="read",route="GET /v1/counts",status="200"}', values: '0+998x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="GET /v1/counts",status="200",le="0.05"}', values: '0+998x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="503"}', values: '0+2x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="LikectlHighErrorRate"}', value: 1}]
  - name: "no alert: 0.05 % fail, and many are the clients' fault"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="200"}', values: '0+20000x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="503"}', values: '0+10x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="404"}', values: '0+900x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
  - name: "no alert: few requests, one of them failed"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="200"}', values: '0+1x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="503"}', values: '0x20 1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
  - name: "HighWriteLatency: 2 % of likes above 100 ms"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/like",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/like",status="200",le="0.1"}', values: '0+980x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/like",status="200",le="+Inf"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="HighWriteLatency"}', value: 1}]
  - name: "HighWriteLatency: 2 % of unlikes above 100 ms"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="DELETE /v1/like",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="DELETE /v1/like",status="200",le="0.1"}', values: '0+980x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="DELETE /v1/like",status="200",le="+Inf"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="HighWriteLatency"}', value: 1}]
  - name: "no alert: 0.5 % of likes above 100 ms"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/like",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/like",status="200",le="0.1"}', values: '0+995x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/like",status="200",le="+Inf"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
  - name: "HighReadLatency: 2 % of counts above 50 ms"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="read",route="POST /v1/counts",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="POST /v1/counts",status="200",le="0.05"}', values: '0+980x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="POST /v1/counts",status="200",le="+Inf"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="HighReadLatency"}', value: 1}]
  - name: "HighReadLatency: 2 % of the like button's reads above 50 ms"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="read",route="POST /v1/reactions",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="POST /v1/reactions",status="200",le="0.05"}', values: '0+980x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="POST /v1/reactions",status="200",le="+Inf"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="HighReadLatency"}', value: 1}]
  - name: "no alert: 0.5 % of counts above 50 ms, and slow batches"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="read",route="GET /v1/count",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="GET /v1/count",status="200",le="0.05"}', values: '0+995x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="GET /v1/count",status="200",le="+Inf"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/likes:batch",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/likes:batch",status="200",le="0.1"}', values: '0+500x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/likes:batch",status="200",le="+Inf"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
  - name: "LikectlQueueFilling"
    interval: 15s
    input_series:
      - {series: 'likectl_queued_operations{job="likectl",instance="a"}', values: '256x80'}
      - {series: 'likectl_waiting_requests{job="likectl",instance="a"}', values: '3000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="LikectlQueueFilling"}', value: 1}]
  - name: "no alert: a full queue for a moment, and a short one all the time"
    interval: 15s
    input_series:
      - {series: 'likectl_queued_operations{job="likectl",instance="a"}', values: '256x90'}
      - {series: 'likectl_waiting_requests{job="likectl",instance="a"}', values: '1000x8 8000x1 1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 150s
        exp_samples: []
  - name: "LikectlCommitFailures"
    interval: 15s
    input_series:
      - {series: 'likectl_commit_failures_total{job="likectl",instance="a",kind="write",reason="uncertain"}', values: '0x5 0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlCommitFailures"}', value: 1}]
  - name: "no alert: the last was long ago"
    interval: 15s
    input_series:
      - {series: 'likectl_commit_failures_total{job="likectl",instance="a",kind="write",reason="uncertain"}', values: '0x2 5x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: "LikectlFilesRunOut"
    interval: 15s
    input_series:
      - {series: 'process_open_fds{job="likectl",instance="a"}', values: '900x80'}
      - {series: 'process_max_fds{job="likectl",instance="a"}', values: '1024x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlFilesRunOut"}', value: 1}]
  - name: "no alert: half of them"
    interval: 15s
    input_series:
      - {series: 'process_open_fds{job="likectl",instance="a"}', values: '500x80'}
      - {series: 'process_max_fds{job="likectl",instance="a"}', values: '1024x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: "CounterDrift: 2 % for 10 minutes"
    interval: 15s
    input_series:
      - {series: 'likectl_drift_ratio{job="likectl",instance="a"}', values: '0.02x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="CounterDrift"}', value: 1}]
  - name: "no alert: 2 %, repaired within 5 minutes"
    interval: 15s
    input_series:
      - {series: 'likectl_drift_ratio{job="likectl",instance="a"}', values: '0.02x20 0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: "LikectlDriftFound: one counter"
    interval: 15s
    input_series:
      - {series: 'likectl_drift_found_total{job="likectl",instance="a",cause="excess"}', values: '0x8 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlDriftFound"}', value: 1}]
  - name: "no alert: two hours ago"
    interval: 15s
    input_series:
      - {series: 'likectl_drift_found_total{job="likectl",instance="a",cause="excess"}', values: '0x8 1x800'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 130m
        exp_samples: []
  - name: "LikectlDriftLeft"
    interval: 15s
    input_series:
      - {series: 'likectl_drift_left{job="likectl",instance="a"}', values: '3x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="LikectlDriftLeft"}', value: 1}]
  - name: "no alert: repaired after 20 minutes"
    interval: 15s
    input_series:
      - {series: 'likectl_drift_left{job="likectl",instance="a"}', values: '3x80 0x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: "HotItemOverload: 3000 on each of two instances"
    interval: 15s
    input_series:
      - {series: 'likectl_hot_items{job="likectl",instance="a"}', values: '3000x80'}
      - {series: 'likectl_hot_items{job="likectl",instance="b"}', values: '3000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="HotItemOverload"}', value: 1}]
  - name: "no alert: 2000 on each"
    interval: 15s
    input_series:
      - {series: 'likectl_hot_items{job="likectl",instance="a"}', values: '2000x80'}
      - {series: 'likectl_hot_items{job="likectl",instance="b"}', values: '2000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
  - name: "LikectlDedupRate: 25 %"
    interval: 15s
    input_series:
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="like",outcome="changed"}', values: '0+300x80'}
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="like",outcome="unchanged"}', values: '0+100x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="LikectlDedupRate"}', value: 1}]
  - name: "no alert: 5 %, and unlikes that change nothing"
    interval: 15s
    input_series:
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="like",outcome="changed"}', values: '0+950x80'}
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="like",outcome="unchanged"}', values: '0+50x80'}
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="unlike",outcome="unchanged"}', values: '0+950x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "no alert: hardly any traffic"
    interval: 15s
    input_series:
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="like",outcome="unchanged"}', values: '0+4x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "LikectlManyRefused: 20 %"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="200"}', values: '0+800x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="429"}', values: '0+200x80'}
      - {series: 'likectl_rate_limited_total{job="likectl",instance="a",bucket="ip"}', values: '0+200x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="LikectlManyRefused"}', value: 1}]
  - name: "no alert: 5 %"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/view",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_rate_limited_total{job="likectl",instance="a",bucket="ip"}', values: '0+50x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "LikectlKeysNotRead"
    interval: 15s
    input_series:
      - {series: 'likectl_auth_key_reads_total{job="likectl",instance="a",source="keys[0]",result="ok"}', values: '1x80'}
      - {series: 'likectl_auth_key_reads_total{job="likectl",instance="a",source="keys[0]",result="failed"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="LikectlKeysNotRead"}', value: 1}]
  - name: "no alert: now and then"
    interval: 15s
    input_series:
      - {series: 'likectl_auth_key_reads_total{job="likectl",instance="a",source="keys[0]",result="ok"}', values: '0+9x80'}
      - {series: 'likectl_auth_key_reads_total{job="likectl",instance="a",source="keys[0]",result="failed"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: "LikectlListNotRead"
    interval: 15s
    input_series:
      - {series: 'likectl_abuse_file_reads_total{job="likectl",instance="a",file="reputation",result="ok"}', values: '1x80'}
      - {series: 'likectl_abuse_file_reads_total{job="likectl",instance="a",file="reputation",result="failed"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="LikectlListNotRead"}', value: 1}]
  - name: "no alert: now and then"
    interval: 15s
    input_series:
      - {series: 'likectl_abuse_file_reads_total{job="likectl",instance="a",file="reputation",result="ok"}', values: '0+9x80'}
      - {series: 'likectl_abuse_file_reads_total{job="likectl",instance="a",file="reputation",result="failed"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: "LikectlScorerAway"
    interval: 15s
    input_series:
      - {series: 'likectl_abuse_scorer_requests_total{job="likectl",instance="a",result="allow"}', values: '0+1x80'}
      - {series: 'likectl_abuse_scorer_requests_total{job="likectl",instance="a",result="open"}', values: '0+9x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="LikectlScorerAway"}', value: 1}]
  - name: "no alert: it refuses, and is slow at times"
    interval: 15s
    input_series:
      - {series: 'likectl_abuse_scorer_requests_total{job="likectl",instance="a",result="refuse"}', values: '0+9x80'}
      - {series: 'likectl_abuse_scorer_requests_total{job="likectl",instance="a",result="error"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "LikectlBackendDown"
    interval: 15s
    input_series:
      - {series: 'likectl_backend_up{job="likectl",instance="a",backend="redis"}', values: '0x80'}
      - {series: 'likectl_backend_up{job="likectl",instance="a",backend="postgres"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LikectlBackendDown"}', value: 1}]
  - name: "no alert: for 30 s"
    interval: 15s
    input_series:
      - {series: 'likectl_backend_up{job="likectl",instance="a",backend="redis"}', values: '1x5 0x1 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlSpoolWaits: the database is away for 10 minutes"
    interval: 15s
    input_series:
      - {series: 'likectl_spool_oldest_seconds{job="likectl",instance="a"}', values: '0+15x80'}
      - {series: 'likectl_spool_operations{job="likectl",instance="a"}', values: '0+9x80'}
      - {series: 'likectl_mode{job="likectl",instance="b"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="LikectlSpoolWaits"}', value: 1}]
  - name: "no alert: it was for a minute"
    interval: 15s
    input_series:
      - {series: 'likectl_spool_oldest_seconds{job="likectl",instance="a"}', values: '0x5 400x1 0x80'}
      - {series: 'likectl_spool_operations{job="likectl",instance="a"}', values: '0x5 9x1 0x80'}
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlSpoolUnknown: once for all instances, and not for a restart"
    interval: 15s
    input_series:
      - {series: 'likectl_unknown_spools{job="likectl",instance="a"}', values: '1x80'}
      - {series: 'likectl_unknown_spools{job="likectl",instance="b"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="LikectlSpoolUnknown"}', value: 1}]
  - name: "LikectlSpoolStuck"
    interval: 15s
    input_series:
      - {series: 'likectl_spool_oldest_seconds{job="likectl",instance="a"}', values: '60x80'}
      - {series: 'likectl_spool_operations{job="likectl",instance="a"}', values: '9x80'}
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="LikectlSpoolStuck"}', value: 1}]
  - name: "LikectlCacheBacklog: while Redis is down"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_dirty_rows{job="likectl",instance="a"}', values: '0x80'}
      - {series: 'likectl_cache_backlog_seconds{job="likectl",instance="a"}', values: '0+15x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples: [{labels: '{alertname="LikectlCacheBacklog"}', value: 1}]
  - name: "LikectlCacheBacklog"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_dirty_rows{job="likectl",instance="a"}', values: '200000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{alertname="LikectlCacheBacklog"}', value: 1}]
  - name: "no alert: for a minute"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_dirty_rows{job="likectl",instance="a"}', values: '10x8 200000x4 10x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 195s
        exp_samples: []
  - name: "CacheHitRateDrop: 80 %"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="near"}', values: '0+400x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="hit"}', values: '0+400x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="miss"}', values: '0+200x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="CacheHitRateDrop"}', value: 1}]
  - name: "no alert: 95 %"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="near"}', values: '0+550x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="hit"}', values: '0+400x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="miss"}', values: '0+50x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="edges",result="miss"}', values: '0+1000x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "LikectlLogLag: one of two processes is behind"
    interval: 15s
    input_series:
      - {series: 'likectl_log_lag_seconds{job="likectl",instance="a"}', values: '0+15x80'}
      - {series: 'likectl_log_lag_seconds{job="likectl",instance="b"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="LikectlLogLag"}', value: 1}]
  - name: "no alert: a second, and once half a minute"
    interval: 15s
    input_series:
      - {series: 'likectl_log_lag_seconds{job="likectl",instance="a"}', values: '1x5 30x2 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlLogUnread: no aggregator runs"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_told_age_seconds{job="likectl",instance="a"}', values: '0+15x80'}
      - {series: 'likectl_backend_up{job="likectl",instance="a",backend="redis"}', values: '1x80'}
      - {series: 'likectl_log_lag_seconds{job="likectl",instance="a"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="LikectlLogUnread"}', value: 1}]
  - name: "LikectlBackendDown and nothing else: Redis is away"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_told_age_seconds{job="likectl",instance="a"}', values: '0+15x80'}
      - {series: 'likectl_backend_up{job="likectl",instance="a",backend="redis"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="LikectlBackendDown"}', value: 1}]
  - name: "LikectlOutOfLog: records expired"
    interval: 15s
    input_series:
      - {series: 'likectl_out_of_log_total{job="likectl",instance="a",what="expired"}', values: '0x8 1x80'}
      - {series: 'likectl_out_of_log_total{job="likectl",instance="a",what="lost"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlOutOfLog"}', value: 1}]
  - name: "no alert: long ago"
    interval: 15s
    input_series:
      - {series: 'likectl_out_of_log_total{job="likectl",instance="a",what="expired"}', values: '3x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: "LikectlRecountIncomplete: one alert for all instances"
    interval: 15s
    input_series:
      - {series: 'likectl_recount_incomplete{job="likectl",instance="a"}', values: '0x8 1x80'}
      - {series: 'likectl_recount_incomplete{job="likectl",instance="b"}', values: '0x8 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlRecountIncomplete"}', value: 1}]
  - name: "LikectlDeadLetters: a record"
    interval: 15s
    input_series:
      - {series: 'likectl_dead_letters_total{job="likectl",instance="a",result="ok"}', values: '0x8 1x80'}
      - {series: 'likectl_dead_letters_total{job="likectl",instance="a",result="failed"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlDeadLetters"}', value: 1}]
  - name: "no alert: none today"
    interval: 15s
    input_series:
      - {series: 'likectl_dead_letters_total{job="likectl",instance="a",result="ok"}', values: '3x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: "LikectlReplicaLag"
    interval: 15s
    input_series:
      - {series: 'likectl_replica_lag_seconds{job="likectl",instance="a"}', values: '30x80'}
      - {series: 'likectl_commit_operations_count{job="likectl",instance="a",kind="write"}', values: '0+100x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="LikectlReplicaLag"}', value: 1}]
  - name: "no alert: a second"
    interval: 15s
    input_series:
      - {series: 'likectl_replica_lag_seconds{job="likectl",instance="a"}', values: '1x80'}
      - {series: 'likectl_commit_operations_count{job="likectl",instance="a",kind="write"}', values: '0+100x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
  - name: "LikectlSpoolRefuses: the spool is full"
    interval: 15s
    input_series:
      - {series: 'likectl_spool_accepted_total{job="likectl",instance="a",result="failed"}', values: '0x8 0+9x80'}
      - {series: 'likectl_spool_accepted_total{job="likectl",instance="a",result="ok"}', values: '0+9x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlSpoolRefuses"}', value: 1}]
  - name: "no alert: the spool keeps what comes"
    interval: 15s
    input_series:
      - {series: 'likectl_spool_accepted_total{job="likectl",instance="a",result="failed"}', values: '0x80'}
      - {series: 'likectl_spool_accepted_total{job="likectl",instance="a",result="ok"}', values: '0+9x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: "LikectlCacheUnread: no pass succeeds"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_passes_total{job="likectl",instance="a",result="ok"}', values: '9x80'}
      - {series: 'likectl_cache_passes_total{job="likectl",instance="a",result="failed"}', values: '0+30x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="LikectlCacheUnread"}', value: 1}]
  - name: "no alert: a pass fails now and then"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_passes_total{job="likectl",instance="a",result="ok"}', values: '0+29x80'}
      - {series: 'likectl_cache_passes_total{job="likectl",instance="a",result="failed"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
  - name: "no alert: no pass succeeds for half a minute"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_passes_total{job="likectl",instance="a",result="ok"}', values: '0x80'}
      - {series: 'likectl_cache_passes_total{job="likectl",instance="a",result="failed"}', values: '0x4 0+30x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
  - name: "LikectlCacheWrong: one count"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_wrong_total{job="likectl",instance="a"}', values: '0x8 1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="LikectlCacheWrong"}', value: 1}]
  - name: "no alert: no count is wrong"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_wrong_total{job="likectl",instance="a"}', values: '3x80'}
      - {series: 'likectl_cache_compared_total{job="likectl",instance="a"}', values: '0+99x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: "LikectlLimitsLocal: Redis is away"
    interval: 15s
    input_series:
      - {series: 'likectl_limit_decisions_total{job="likectl",instance="a",source="local"}', values: '0+9x80'}
      - {series: 'likectl_limit_decisions_total{job="likectl",instance="a",source="shared"}', values: '0+1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="LikectlLimitsLocal"}', value: 1}]
  - name: "no alert: a few are"
    interval: 15s
    input_series:
      - {series: 'likectl_limit_decisions_total{job="likectl",instance="a",source="local"}', values: '0+1x80'}
      - {series: 'likectl_limit_decisions_total{job="likectl",instance="a",source="shared"}', values: '0+9x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "no alert: all at once, for 45 s"
    interval: 15s
    input_series:
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="write",route="POST /v1/like",status="503"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="write",route="POST /v1/like",status="503",le="0.1"}', values: '0x80'}
      - {series: 'likectl_http_request_duration_seconds_count{job="likectl",instance="a",kind="read",route="GET /v1/count",status="200"}', values: '0+1000x80'}
      - {series: 'likectl_http_request_duration_seconds_bucket{job="likectl",instance="a",kind="read",route="GET /v1/count",status="200",le="0.05"}', values: '0x80'}
      - {series: 'likectl_commit_failures_total{job="likectl",instance="a",kind="write",reason="other"}', values: '0+9x80'}
      - {series: 'process_open_fds{job="likectl",instance="a"}', values: '99x80'}
      - {series: 'process_max_fds{job="likectl",instance="a"}', values: '100x80'}
      - {series: 'likectl_hot_items{job="likectl",instance="a"}', values: '9999x80'}
      - {series: 'likectl_operations_total{job="likectl",instance="a",operation="like",outcome="unchanged"}', values: '0+999x80'}
      - {series: 'likectl_rate_limited_total{job="likectl",instance="a",bucket="ip"}', values: '0+1000x80'}
      - {series: 'likectl_abuse_scorer_requests_total{job="likectl",instance="a",result="open"}', values: '0+9x80'}
      - {series: 'likectl_limit_decisions_total{job="likectl",instance="a",source="local"}', values: '0+9x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="miss"}', values: '0+999x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="hit"}', values: '0x80'}
      - {series: 'likectl_spool_operations{job="likectl",instance="a"}', values: '9x80'}
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '1x80'}
      - {series: 'likectl_replica_lag_seconds{job="likectl",instance="a"}', values: '99x80'}
      - {series: 'likectl_commit_operations_count{job="likectl",instance="a",kind="write"}', values: '0+100x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: []
  - name: "no alert: a quiet hour"
    interval: 15s
    input_series:
      - {series: 'up{job="likectl",instance="a"}', values: '1x250'}
      - {series: 'likectl_mode{job="likectl",instance="a"}', values: '1x250'}
      - {series: 'likectl_queued_operations{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_drift_ratio{job="likectl",instance="a"}', values: '0.005x250'}
      - {series: 'likectl_drift_left{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_drift_found_total{job="likectl",instance="a",cause="excess"}', values: '7x250'}
      - {series: 'likectl_hot_items{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_backend_up{job="likectl",instance="a",backend="redis"}', values: '1x250'}
      - {series: 'likectl_spool_operations{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_spool_oldest_seconds{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_cache_dirty_rows{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_replica_lag_seconds{job="likectl",instance="a"}', values: '0x250'}
      - {series: 'likectl_auth_key_reads_total{job="likectl",instance="a",source="keys[0]",result="ok"}', values: '5x250'}
      - {series: 'likectl_auth_key_reads_total{job="likectl",instance="a",source="keys[0]",result="failed"}', values: '0x250'}
      - {series: 'likectl_abuse_file_reads_total{job="likectl",instance="a",file="reputation",result="ok"}', values: '5x250'}
      - {series: 'likectl_abuse_file_reads_total{job="likectl",instance="a",file="reputation",result="failed"}', values: '0x250'}
      - {series: 'likectl_commit_failures_total{job="likectl",instance="a",kind="write",reason="other"}', values: '0x250'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  - name: "no alert: the replica's last commit is old since nobody writes"
    interval: 15s
    input_series:
      - {series: 'likectl_replica_lag_seconds{job="likectl",instance="a"}', values: '0+15x80'}
      - {series: 'likectl_commit_operations_count{job="likectl",instance="a",kind="write"}', values: '7x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
  - name: "no alert: hardly any reads, and none from the cache"
    interval: 15s
    input_series:
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="miss"}', values: '0+4x80'}
      - {series: 'likectl_cache_reads_total{job="likectl",instance="a",kind="counters",result="hit"}', values: '0x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: "a webhook is falling behind"
    interval: 15s
    input_series:
      - {series: 'likectl_webhook_lag_seconds{job="likectl",instance="a"}', values: '0+15x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="LikectlWebhookLag"}', value: 1}]
  - name: "the change feed or the top lists are falling behind"
    interval: 15s
    input_series:
      - {series: 'likectl_changes_lag_seconds{job="likectl",instance="a"}', values: '0+15x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="LikectlChangesLag"}', value: 1}]
