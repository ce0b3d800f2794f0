# docs/deployment.md explains the chart. examples/ has values for each tier.

# Build it from configs/deploy/Dockerfile, and push it to your registry. Required.
image: ""
imagePullSecrets: []

# likectl's configuration: every key of `likectl config init --tier N`. Name your backends here.
# The chart sets data, listen, admin_listen and roles.
config:
  tier: 1
  # Time for the Service to stop sending requests to a pod that is shutting down.
  stop_delay: 5s
  log: {format: json}

# During `likectl migrate`: the target's keys that differ from config. They are merged with it into
# /etc/likectl/target.yaml, without a restart.
migrationTarget: {}

# A Secret of yours whose key `secret` has the 32 bytes that sign tokens. Required.
signingSecret: ""
# A Secret of yours whose keys become environment variables, such as PGPASSWORD,
# LIKECTL_REDIS_PASSWORD, LIKECTL_KAFKA_PASSWORD and LIKECTL_CASSANDRA_PASSWORD.
envSecret: ""

# Below tier 3 the API pods have all roles, and the other two workloads do not exist.
api:
  replicas: 3
  # At tier 4, an aggregator takes up to filter.max_bytes while it rebuilds the Bloom filters.
  resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 2Gi}}
aggregator:
  replicas: 2
  resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 1Gi}}
reconciler:
  replicas: 1
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}

# Each API pod's volume, for the spool. Keep it larger than spool.max_bytes.
volume:
  size: 2Gi
  storageClass: ""

service:
  type: ClusterIP
  port: 8080

# A job that runs `likectl schema up` before each install and upgrade.
schemaJob: true
# More than stop_delay and stop_timeout together.
terminationGracePeriodSeconds: 35

# Further containers in each server pod. Metrics are on 127.0.0.1:9090, so their scraper goes here.
sidecars: []
# For files that config names, such as CA certificates and token keys.
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
