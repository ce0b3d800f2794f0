# Alerts of tier 5, in addition to likectl.rules.yml. Give each region's instances their own job.
groups:
  - name: likectl-regions
    rules:
      - alert: LikectlMirrorLag
        expr: min by (job, from) (likectl_mirror_lag_seconds) > 30
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has received nothing from region {{ $labels.from }} for {{ $value | humanizeDuration }}"
          data: "Each region keeps counting its own likes. The others' wait in their logs for kafka.retention."
          run: "likectl regions -c FILE; then read MirrorMaker's log, and restart it if its tasks have died"
      - alert: LikectlRegionsDiverged
        expr: max by (job, peer) (likectl_diverged_counters) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} sampled counters of {{ $labels.job }} differ from those of region {{ $labels.peer }}"
          data: "Users see different counts in the two regions. No like is lost while one region has it."
          run: "likectl regions -c FILE; if all flows work, likectl regions verify --repair -c FILE"
      - alert: LikectlCatalogLag
        expr: max by (job) (likectl_catalog_lag_seconds) > 60
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "items, blocks and erasures in {{ $labels.job }} are {{ $value | humanizeDuration }} behind the home region"
          data: "Items that were hidden since then are still visible here, and users who were erased can still like."
          run: "the aggregators' log has the cause; check that this region reaches the home region's Postgres"
