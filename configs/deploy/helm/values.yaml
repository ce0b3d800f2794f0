# configs/deploy/helm/README.md explains the chart. examples/ has values for each tier.

# Build it from configs/deploy/Dockerfile, and push it to your registry. Required.
image: ""
imagePullPolicy: ""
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
# The caches follow the memory limit. A memory request above the limit is lowered to it.
# Each role also takes startupProbe, livenessProbe and readinessProbe, which replace the chart's.
api:
  replicas: 3
  resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 2Gi}}
aggregator:
  replicas: 2
  # At tier 4, an aggregator takes up to filter.max_bytes while it rebuilds the Bloom filters.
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
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  # Such as [likes.example.com]. The path is config.http.base_path, or /.
  hosts: []
  # Such as [{secretName: likes-tls, hosts: [likes.example.com]}].
  tls: []

# A port with only metrics and health checks, on every pod. The workers' startup and liveness probes need it.
metrics:
  enabled: false
  port: 9464
# These two need the Prometheus Operator. Give them the labels that your Prometheus selects.
# The PodMonitor also opens the metrics port. Its job has the release's name.
podMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# A CronJob that writes dated backups.
backup:
  enabled: false
  # A PersistentVolumeClaim of yours, so that the backups outlive the release. Required.
  claim: ""
  schedule: "17 3 * * *"
  # Older files are deleted after each successful backup. Keep it below config.erase.backup_retention, which is 30 days.
  retention: 14d
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}

# A job that runs `likectl schema up` before each install and upgrade.
schemaJob: true
# More than stop_delay and stop_timeout together.
terminationGracePeriodSeconds: 35

# For the servers' pods.
sidecars: []
initContainers: []
podAnnotations: {}
affinity: {}
# By default, the pods of a role prefer different nodes.
topologySpreadConstraints: []

# For all pods, also those of the jobs. Volumes are for files that config names, such as CA certificates and token keys.
extraVolumes: []
extraVolumeMounts: []
extraEnv: []
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# A ServiceAccount of yours. likectl does not call the Kubernetes API, so no token is mounted.
serviceAccountName: ""
# These replace the chart's contexts, which meet the restricted pod security standard as user 65532.
podSecurityContext: {}
securityContext: {}
