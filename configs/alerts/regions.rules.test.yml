rule_files: [regions.rules.yml]
evaluation_interval: 1m
tests:
  - name: healthy regions and short lapses raise nothing
    interval: 1m
    input_series:
      - {series: 'likectl_mirror_lag_seconds{job="eu",instance="a",from="us-west"}', values: "0.4 0.4 45 0.4x20"}
      - {series: 'likectl_catalog_lag_seconds{job="eu",instance="a"}', values: "0.5 0.5 70 0.5x20"}
      - {series: 'likectl_diverged_counters{job="eu",instance="a",peer="us-west"}', values: "0 3x5 0x20"}
    promql_expr_test:
      - {expr: 'count(count_over_time(ALERTS{alertstate="firing"}[20m]))', eval_time: 20m, exp_samples: []}
  - name: a cut raises all three
    interval: 1m
    input_series:
      - {series: 'likectl_mirror_lag_seconds{job="eu",instance="a",from="us-west"}', values: "0+60x20"}
      - {series: 'likectl_catalog_lag_seconds{job="eu",instance="a"}', values: "0+60x20"}
      - {series: 'likectl_diverged_counters{job="eu",instance="a",peer="us-west"}', values: "0 3x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LikectlMirrorLag"}', value: 1}
          - {labels: '{alertname="LikectlCatalogLag"}', value: 1}
          - {labels: '{alertname="LikectlRegionsDiverged"}', value: 1}
